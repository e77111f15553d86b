package worker

import (
	"fmt"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/lists"
	"github.com/understudy-ha/understudy/internal/wait"
)

// correctKind gives a change of a list the kind that is right after the ends of its predecessors. Its payload has been resumed.
func (t loading) correctKind() flow.Event {
	l := t.loop
	if l.Workflow.Config.Consumer.Changes == nil || l.term.Lists == nil || t.record.Step != "" {
		return flow.Event{}
	}
	origin := lists.ParseOrigin(t.payload.Batches()[0].Meta(lists.MetaOrigin))
	state := l.term.Lists.Of(l.Workflow.Config.ID)
	start, err := state.Start(l.ctx, t.id, origin)
	for try := 0; err != nil; try++ {
		if !wait.Sleep(l.receiving, failurePauses.After(try)) {
			return t.interruptionOr(halted(l.stopping()))
		}
		l.bursts.Warn(l.Workflow.Log, "the outcome of an earlier change could not be read, trying again", "message-id", t.id, "error", err)
		start, err = state.Start(l.ctx, t.id, origin)
	}
	ticket := &t.payload.Envelope.Ticket
	ticket.Redelivered = ticket.Redelivered || start.Repeats
	if start.Kind == origin.Kind && !start.Repeats {
		return flow.Event{}
	}
	origin.Kind = start.Kind
	l.term.Annotate(t.id, fmt.Sprintf("it is sent as %s, because the previous change of its key was not delivered", start.Kind))
	return failed(t.payload.Relabel(map[string]string{lists.MetaKind: string(start.Kind), lists.MetaOrigin: origin.String()}))
}
