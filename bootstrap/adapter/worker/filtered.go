package worker

import (
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/payload"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// The limits of a message whose keys are compared before and after a service: that takes a second copy of it.
const (
	maxComparedParts = 10_000
	maxComparedBytes = 8 << 20
)

// filteredText describes the parts that the current service has removed from a message of which other parts continue.
func (r *trail) filteredText(p *payload.Payload, filtered int) string {
	text := fmt.Sprintf("%d filtered", filtered)
	if keys := r.filteredKeys(p); keys != "" {
		return text + ": " + keys
	}
	return text
}

// filteredKeys returns the business keys that the message had before the current service, and no longer has; "" if that is not known.
func (r *trail) filteredKeys(p *payload.Payload) string {
	if r.tracker == nil || r.found == 0 || p.Saved().IsEmpty() || r.given > maxComparedParts || len(p.Saved().Encoded()) > maxComparedBytes {
		return ""
	}
	defer func() { _ = recover() }() // the history must not fail a message
	given, err := p.SavedBatches()
	if err != nil {
		return ""
	}
	before, _ := r.tracker.Keys(given, 0)
	after, _ := r.tracker.Keys(p.Draft.Batches(), 0)
	return missingValues(before, after)
}

// missingValues lists the values that a key has before, but not after. It skips a key that has no value left, or a new one: the service
// has then changed the field, so a missing value does not prove that its part was removed.
func missingValues(before, after []ports.Key) string {
	var texts []string
	for _, was := range before {
		i := slices.IndexFunc(after, func(k ports.Key) bool { return k.Name == was.Name })
		if i < 0 || was.Omitted || after[i].Omitted {
			continue
		}
		left := make(map[string]bool, len(after[i].Values))
		for _, value := range after[i].Values {
			left[value] = true
		}
		missing := slices.DeleteFunc(slices.Clone(was.Values), func(value string) bool { return left[value] })
		if len(missing) > 0 && len(missing)+len(left) == len(was.Values) {
			texts = append(texts, was.Name+"="+strings.Join(missing, ","))
		}
	}
	return strings.Join(texts, " ")
}
