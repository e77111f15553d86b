package timeline

import (
	"slices"

	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// Written assigns the business keys of a message to the members that it has written to queues.
type Written struct {
	// whole is set if the message never had more than one part. Each member then has all its keys.
	whole bool
	// values has the values of each key by member, as far as the results of parts are recorded.
	values map[string]map[string][]string
	// followed has the names of the keys whose parts have results. The others were found before a split.
	followed map[string]bool
}

// WrittenBy takes the records of a message that have been through Merge, and its events.
func WrittenBy(records []*historyv1.Record, events []*historyv1.Event) *Written {
	w := &Written{values: map[string]map[string][]string{}, followed: map[string]bool{}}
	w.whole = !slices.ContainsFunc(events, func(e *historyv1.Event) bool { return e.Parts > 1 })
	results := resultsByPart(records)
	for _, ends := range results {
		for _, end := range ends {
			w.values[end.Answer] = map[string][]string{}
		}
	}
	for _, r := range records {
		for _, links := range r.KeyParts {
			key := slices.IndexFunc(r.Keys, func(k *historyv1.Key) bool { return k.Name == links.Key })
			if r.KeysUncertain || key < 0 || len(links.Parts) != len(links.Values) {
				continue
			}
			for i, part := range links.Parts {
				for _, end := range endsOf(results, part) {
					w.followed[links.Key] = true
					if values, at := r.Keys[key].Values, int(links.Values[i]); at < len(values) {
						w.values[end.Answer][links.Key] = append(w.values[end.Answer][links.Key], values[at])
					}
				}
			}
		}
	}
	return w
}

// Own returns the values that a member has of a key that the message has tracked itself. They may contain repetitions.
func (w *Written) Own(member string, key *historyv1.Key) []string {
	if values, recorded := w.values[member]; recorded && w.followed[key.Name] {
		return values[key.Name]
	}
	return w.Any(key, len(key.Values) == 1)
}

// Any returns the values that every member has of a key whose parts are not known. uniform is set if the key has one value, which applies
// to the whole message. Otherwise a member of a split message gets none, because it might get the number of another order.
func (w *Written) Any(key *historyv1.Key, uniform bool) []string {
	if w.whole || uniform {
		return key.Values
	}
	return nil
}
