package recovery

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
)

// Forecast is what a reload does to the messages of one workflow.
type Forecast struct {
	// Held has the ids of the messages that cannot continue, in order, by the reason.
	Held map[string][]string
	// Refusal is why the reload must not take place; nil if it may.
	Refusal error
}

// Reload decides about the messages of a workflow whose policy changes. after is nil if the workflow is removed.
//
// A message of a version up to 0.3.0 has no route, and continues after the service with the id that it has recorded. If that is another
// service now, nothing could detect it later, so the reload is refused.
func Reload(before, after *flow.Policy, messages map[string]flow.Bookmark) Forecast {
	f := Forecast{Held: map[string][]string{}}
	for _, id := range slices.Sorted(maps.Keys(messages)) {
		b, err := messages[id], errRemoved
		if after != nil {
			_, _, err = after.Locate(b)
		}
		if err != nil {
			f.Held[err.Error()] = append(f.Held[err.Error()], id)
		} else if b.Route == "" && f.Refusal == nil && hasMoved(before, after, b.Step) {
			f.Refusal = fmt.Errorf("the id %s names another service now, so message %s would skip or repeat a service; give the existing "+
				"services their old ids, as in id: %[1]s, and new services other ids, or finish the waiting and stored messages first", b.Step, id)
		}
	}
	return f
}

var errRemoved = errors.New("the workflow is removed")

// MovesIDs reports whether Reload can refuse. Otherwise a reload need not read the store.
func MovesIDs(before, after *flow.Policy) bool {
	return slices.ContainsFunc(before.Services, func(s flow.Service) bool { return hasMoved(before, after, s.ID) })
}

// hasMoved reports whether both policies have a service with this id, and they are not the same service.
func hasMoved(before, after *flow.Policy, step string) bool {
	_, _, added := before.Locate(flow.Bookmark{Step: step})
	_, next, removed := after.Locate(flow.Bookmark{Step: step})
	_, right, err := after.Locate(flow.Bookmark{Route: before.Route.String(), Step: step, Failed: true})
	return added == nil && removed == nil && (err != nil || right != next)
}

// Lines describes the forecast for an operator.
func (f Forecast) Lines() (lines []string) {
	if f.Refusal != nil {
		lines = append(lines, "the reload would be refused: "+f.Refusal.Error())
	}
	for _, reason := range slices.Sorted(maps.Keys(f.Held)) {
		which := f.Held[reason][0]
		if more := len(f.Held[reason]) - 1; more > 0 {
			which += fmt.Sprintf(" and %d more", more)
		}
		lines = append(lines, fmt.Sprintf("message %s would be held: %s", which, reason))
	}
	return lines
}
