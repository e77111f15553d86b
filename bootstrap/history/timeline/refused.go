package timeline

import (
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// maxRefusedValues is how many values of one key the end of a refused delivery names.
const maxRefusedValues = 5

// separateRefused moves the business keys of each refused delivery into the event of its end, if another message has the id. They belong to
// other content, which must not appear to have the outcome of that message.
func separateRefused(records []*historyv1.Record) {
	isRefusal := func(r *historyv1.Record) bool { return OutcomeOf(r) == string(ports.OutcomeRefused) }
	if !slices.ContainsFunc(records, isRefusal) || !slices.ContainsFunc(records, wasWorkedOn) {
		return
	}
	type delivery struct {
		node     string
		received int64
	}
	deliveries := map[delivery][]*historyv1.Record{}
	for _, r := range records {
		d := delivery{r.Node, r.ReceivedUnixNano}
		deliveries[d] = append(deliveries[d], r)
	}
	for _, own := range deliveries {
		last := slices.IndexFunc(own, isRefusal)
		if last < 0 || slices.ContainsFunc(own, wasWorkedOn) {
			continue
		}
		var texts []string
		for _, key := range mergeKeys(own) {
			texts = append(texts, key.Name+"="+strings.Join(key.Values[:min(len(key.Values), maxRefusedValues)], ","))
		}
		if events := own[last].Events; len(texts) > 0 {
			events[len(events)-1].Detail = "it had the keys " + strings.Join(texts, " ")
		}
		for _, r := range own {
			r.Keys = nil
		}
	}
}

// wasWorkedOn reports whether a record has more than a reception and a refusal.
func wasWorkedOn(r *historyv1.Record) bool {
	return slices.ContainsFunc(r.Events, func(e *historyv1.Event) bool {
		return !is(e, ports.EventReceived) && !is(e, ports.EventNote) && e.Outcome != string(ports.OutcomeRefused)
	})
}
