package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/logid"
)

// Forecast is what a reload does to the messages of one workflow.
type Forecast struct {
	// Held has the ids of the messages that cannot continue, in order, by the reason.
	Held map[string][]string
	// Rekeyed has the ids of the failed messages whose retry would have another key, by the path of the step.
	Rekeyed map[string][]string
	// Bypassed has the ids of the messages that will not pass a new service, by its id.
	Bypassed map[string][]string
	// Outdated has the ids of the failed messages whose retry will not repeat a changed service, by its id.
	Outdated map[string][]string
	// Lookalikes has the ids of messages by their flow.Policy.Lookalike.
	Lookalikes map[string][]string
	// Refusal is why the reload must not take place; nil if it may.
	Refusal error
}

// Reload decides about the messages of a workflow whose policy changes. after is nil if the workflow is removed.
//
// A message of a version up to 0.3.0 has no route, and continues after the service with the id that it has recorded. If that is another
// service now, nothing could detect it later, so the reload is refused. So is one that would repeat a write under another key, unless it
// corrects a receiver: the messages may be waiting for that correction.
func Reload(before, after *flow.Policy, messages map[string]flow.Bookmark) Forecast {
	type ids = map[string][]string
	f := Forecast{Held: ids{}, Rekeyed: ids{}, Bypassed: ids{}, Outdated: ids{}, Lookalikes: ids{}}
	corrects := after != nil && hasOtherReceiver(before, after) && hasOtherReceiver(after, before)
	for _, id := range slices.Sorted(maps.Keys(messages)) {
		b, err := messages[id], errRemoved
		if after != nil {
			_, _, err = after.Locate(b)
			routed := b
			routed.Route = cmp.Or(b.Route, before.Route.String())
			for _, service := range after.Bypassed(routed) {
				f.Bypassed[service] = append(f.Bypassed[service], id)
			}
			for _, service := range after.Outdated(routed) {
				f.Outdated[service] = append(f.Outdated[service], id)
			}
			if twice := after.Lookalike(routed); twice != "" {
				f.Lookalikes[twice] = append(f.Lookalikes[twice], id)
			}
			err = cmp.Or(err, after.CheckImported(b))
		}
		if err != nil {
			f.Held[err.Error()] = append(f.Held[err.Error()], id)
		} else if b.Route == "" && f.Refusal == nil && hasMoved(before, after, b.Step) {
			f.Refusal = fmt.Errorf("the id %s names another service now, so message %s would skip or repeat a service; give the existing "+
				"services their old ids, as in id: %[1]s, and new services other ids, or finish the waiting and stored messages first", b.Step, logid.Of(id))
		} else if path := rekeyed(before, after, b); path != "" && b.Failed {
			f.Rekeyed[path] = append(f.Rekeyed[path], id)
		} else if path != "" && corrects && b.Route != "" {
			reason := flow.RekeyedReason(path)
			f.Held[reason] = append(f.Held[reason], id)
		} else if path != "" && f.Refusal == nil {
			f.Refusal = fmt.Errorf("%s may have written message %s, and would write it again under another key; keep the step's label and "+
				"place until the waiting messages have finished, or move them to the store with inflight fail", path, logid.Of(id))
		}
	}
	return f
}

// Removed ends the lines of a forecast about the unfinished messages of a workflow that is removed. Other nodes read it, so it must not change.
const Removed = "the workflow is removed"

var errRemoved = errors.New(Removed)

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

// rekeyed returns the path of a step that may have written a message and would repeat that under another key, or "".
func rekeyed(before, after *flow.Policy, b flow.Bookmark) string {
	if b.Writers != nil && after.Rekeyed(b.Writers, b) == "" { // the reload restores its keys
		return ""
	}
	return before.Rekeyed(slices.Concat(after.Writers...), b)
}

// hasOtherReceiver reports whether a writes to a receiver that b lacks.
func hasOtherReceiver(a, b *flow.Policy) bool {
	known := slices.Concat(b.Writers...)
	return slices.ContainsFunc(slices.Concat(a.Writers...), func(w ports.Writer) bool {
		return !slices.ContainsFunc(known, func(other ports.Writer) bool { return other.Receiver == w.Receiver })
	})
}

// Lines describes the forecast for an operator.
func (f Forecast) Lines() (lines []string) {
	if f.Refusal != nil {
		lines = append(lines, "the reload would be refused unless the messages finish while the workflow stops: "+f.Refusal.Error())
	}
	for _, reason := range slices.Sorted(maps.Keys(f.Held)) {
		lines = append(lines, fmt.Sprintf("message %s would be held: %s", some(f.Held[reason]), reason))
	}
	for _, path := range slices.Sorted(maps.Keys(f.Rekeyed)) {
		lines = append(lines, fmt.Sprintf("a retry of message %s would have another key at %s: check first whether that receiver has it", some(f.Rekeyed[path]), path))
	}
	for _, service := range slices.Sorted(maps.Keys(f.Bypassed)) {
		lines = append(lines, fmt.Sprintf("message %s would bypass the new service %s, which comes before its next step", some(f.Bypassed[service]), service))
	}
	for _, service := range slices.Sorted(maps.Keys(f.Outdated)) {
		lines = append(lines, fmt.Sprintf("a retry of message %s would keep the result of an earlier version of the service %s", some(f.Outdated[service]), service))
	}
	for _, twice := range slices.Sorted(maps.Keys(f.Lookalikes)) {
		lines = append(lines, fmt.Sprintf("message %s would pass %s", some(f.Lookalikes[twice]), twice))
	}
	return lines
}

// some names the first message as the log does, because a forecast is logged too.
func some(ids []string) string {
	if len(ids) == 1 {
		return logid.Of(ids[0])
	}
	return fmt.Sprintf("%s and %d more", logid.Of(ids[0]), len(ids)-1)
}
