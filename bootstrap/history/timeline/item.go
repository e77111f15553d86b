package timeline

import (
	"cmp"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

const (
	// maxListed is how many different texts a Listing has.
	maxListed = 5
	// maxSplitOff is how many split-off parts of an item are looked up.
	maxSplitOff = 100
)

// Listing adds a text to a list of different texts, which ends with "..." if there are too many.
func Listing(list, text string) string {
	if list == "" || text == "" || list == text {
		return cmp.Or(list, text)
	}
	texts := strings.Split(list, "; ")
	if len(texts) >= maxListed && !slices.Contains(texts, text) {
		text = "..."
	}
	if slices.Contains(texts, text) {
		return list
	}
	return list + "; " + text
}

// IsShortened reports whether a Listing, or the answer of an event, leaves out texts.
func IsShortened(list string) bool { return strings.Count(list, "; ") >= maxListed }

// ItemOf returns what became of the parts of a message that have a value of a key or, with the name "", of any key. It returns nil unless
// all of them are known to have ended. records have been through Merge. lookup returns the summary of another message, or nil.
func ItemOf(records []*historyv1.Record, name, value string, lookup func(id string) *historyv1.Summary) *historyv1.Item {
	name, parts := partsWith(records, name, value)
	if len(parts) == 0 {
		return nil
	}
	item, results := &historyv1.Item{Key: name, Value: value}, resultsByPart(records)
	for _, part := range parts {
		ends := endsOf(results, part)
		if len(ends) == 0 {
			return nil
		}
		for _, end := range ends {
			if slices.Contains(item.MessageIds, end.MessageId) {
				continue
			}
			s, step := &historyv1.Summary{Outcome: end.Outcome, Destination: end.Destination, Answer: end.Answer}, end.Step
			if end.MessageId != "" && len(item.MessageIds) < maxSplitOff {
				item.MessageIds = append(item.MessageIds, end.MessageId)
				if s = cmp.Or(lookup(end.MessageId), s); s.Outcome != end.Outcome {
					step = "" // an operator has retried or dropped it since
				}
			}
			item.Outcome, item.Step, item.Error = Together(item.Outcome, s.Outcome), Listing(item.Step, step), cmp.Or(item.Error, s.Error)
			item.Destination, item.Answer = Listing(item.Destination, s.Destination), Listing(item.Answer, s.Answer)
		}
	}
	return item
}

// partsWith returns the parts that have a value, and the name of the first key with it. Uncertain keys do not count.
func partsWith(records []*historyv1.Record, name, value string) (_ string, parts []uint64) {
	for _, r := range records {
		for _, links := range r.KeyParts {
			key := slices.IndexFunc(r.Keys, func(k *historyv1.Key) bool { return k.Name == links.Key })
			if r.KeysUncertain || key < 0 || name != "" && name != links.Key || len(links.Parts) != len(links.Values) {
				continue
			}
			index := slices.Index(r.Keys[key].Values, value)
			for i, part := range links.Parts {
				if int(links.Values[i]) == index {
					name, parts = links.Key, append(parts, part)
				}
			}
		}
	}
	return name, parts
}

// resultsByPart returns the results that count for each part. Several attempts may have left some: a delivery is final, and a part that was
// split off is missing from later attempts, where it may appear to be filtered.
func resultsByPart(records []*historyv1.Record) map[uint64][]*historyv1.PartResult {
	results := map[uint64][]*historyv1.PartResult{}
	delivered := func(r *historyv1.PartResult) bool { return r.Outcome == string(ports.OutcomeDelivered) }
	for _, record := range records {
		for _, r := range record.PartResults {
			switch known := results[r.Part]; {
			case len(known) > 0 && delivered(known[0]):
				if delivered(r) {
					results[r.Part] = append(known, r)
				}
			case len(known) == 0, known[0].MessageId == "", r.MessageId != "", delivered(r):
				results[r.Part] = []*historyv1.PartResult{r}
			}
		}
	}
	return results
}

// endsOf returns the results of a part, or of the part that it was merged into.
func endsOf(results map[uint64][]*historyv1.PartResult, part uint64) []*historyv1.PartResult {
	for range len(results) { // damaged records could form a cycle
		ends := results[part]
		if len(ends) == 0 || ends[0].MergedInto == 0 {
			return ends
		}
		part = ends[0].MergedInto
	}
	return nil
}

// Together returns the outcome of two sets of parts, by the rules for a message.
func Together(a, b string) string {
	const filtered = string(ports.OutcomeFiltered)
	switch {
	case a == "", a == b, a == filtered:
		return b
	case b == filtered:
		return a
	}
	return string(ports.OutcomePartial)
}
