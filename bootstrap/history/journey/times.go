package journey

import (
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// lastEvent returns nil if no event meets the condition.
func lastEvent(m *Message, meets func(*historyv1.Event) bool) *historyv1.Event {
	for _, e := range slices.Backward(m.Events) {
		if meets(e) {
			return e
		}
	}
	return nil
}

// endOf returns when a message got its outcome, or 0. Later events, such as a repeat or a resend, do not move that time.
func endOf(m *Message) int64 {
	outcomes := []ports.Outcome{ports.Outcome(m.Outcome)}
	switch outcomes[0] {
	case ports.OutcomeInFlight:
		return 0
	case ports.OutcomePartial: // the node that has finished it may not have split the parts off
		outcomes = append(outcomes, ports.OutcomeDelivered, ports.OutcomeFiltered)
	default:
	}
	return lastEvent(m, func(e *historyv1.Event) bool { return slices.Contains(outcomes, ports.Outcome(e.Outcome)) }).GetUnixNano()
}

// endOfItem returns when the item of a message got its outcome, or 0. The rest of the message may have taken much longer.
func (t *tracer) endOfItem(m *Message) (end int64) {
	for _, id := range m.Item.MessageIds {
		if part := t.records.Message(id, ""); part != nil {
			if part.Outcome == string(ports.OutcomeInFlight) {
				return 0
			}
			end = max(end, endOf(part))
		}
	}
	if end != 0 {
		return end
	}
	atStep := lastEvent(m, func(e *historyv1.Event) bool {
		return e.Step == m.Item.Step && (e.Kind == string(ports.EventProduce) || e.Kind == string(ports.EventService))
	})
	if atStep != nil {
		return atStep.UnixNano
	}
	return endOf(m)
}

// notBefore keeps the end of a stage after its start, although the clocks of two nodes differ. An end of 0 stays 0.
func notBefore(start, end int64) int64 {
	if end == 0 {
		return 0
	}
	return max(start, end)
}
