package adapter

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// A workflow that an operator has stopped stays stopped under every master. So the mirror has a mark for each such workflow: an entry
// without a workflow, under an id that no message has. Marks go where messages go: to every standby, into snapshots, onto disk with
// cachesync.store=disk. Without a mirror the stop ends with the term.

// mark lets the mirror remember that a workflow is stopped.
func (r *run) mark(ctx context.Context, u *unit) error {
	id := ports.StopPrefix + u.cfg.ID
	if r.stopMarks[u.cfg.ID] {
		return nil
	}
	ctx, cancel := r.markContext(ctx)
	defer cancel()
	err := r.writer().Write(ctx, id, "stopped", func(ctx context.Context) error {
		_, err := r.Mirror.Receive(ctx, ports.Entry{Entry: cluster.Entry{
			MessageID: id, State: cluster.EntryReceived, Payload: []byte{}, Received: time.Now(),
		}})
		if err != nil {
			return err
		}
		// Hold the mark so that operators can see it. If the mirror refuses the hold, it either has the mark anyway or stores nothing.
		err = r.Mirror.Hold(ctx, id, "an operator has stopped the workflow "+u.cfg.ID+"; bootstrap workflow start "+u.cfg.ID+" ends this")
		if errors.Is(err, ports.ErrRefused) {
			return nil
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("workflow %s: the mirror could not record that it is stopped, so the next master would start it: %w", u.cfg.ID, err)
	}
	r.stopMarks[u.cfg.ID] = true
	return nil
}

// unmark lets the mirror forget the stop of a workflow.
func (r *run) unmark(ctx context.Context, workflow string) error {
	if !r.stopMarks[workflow] {
		return nil
	}
	ctx, cancel := r.markContext(ctx)
	defer cancel()
	id := ports.StopPrefix + workflow
	err := r.writer().Release(ctx, id)
	if err != nil {
		return fmt.Errorf("workflow %s: the mirror could not record that it is started, so the next master would not start it: %w", workflow, err)
	}
	delete(r.stopMarks, workflow)
	return nil
}

// markContext returns a context for writing a stop mark. That must be tried even if ctx has ended, and has a short time of its own.
func (r *run) markContext(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), r.Grace)
	stop := context.AfterFunc(r.Receiving, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// takeMarks separates what was in flight into messages and marks. onTrial has the reason for holding each message that was on trial. The
// stop mark of a workflow that this file does not have stays in the mirror: the next master's file may have it.
func (r *run) takeMarks(entries []ports.Entry) (messages []flow.Record, onTrial map[string]string) {
	messages, onTrial = make([]flow.Record, 0, len(entries)), map[string]string{}
	var split []ports.Entry
	for _, e := range entries {
		if workflow, is := ports.StopMark(e.MessageID); is {
			r.stopMarks[workflow] = true
		} else if id, is := strings.CutPrefix(e.MessageID, ports.TrialPrefix); is {
			onTrial[id] = string(e.Payload)
		} else if id, is := strings.CutPrefix(e.MessageID, ports.CorrectionPrefix); is {
			r.inheritCorrection(id, e.Payload)
		} else if strings.HasPrefix(e.MessageID, ports.SplitPrefix) {
			split = append(split, e)
		} else if !ports.IsMark(e.MessageID) {
			messages = append(messages, flow.Record{Entry: e})
		}
	}
	r.inheritSplitMarks(split, messages)
	return messages, onTrial
}

// inheritSplitMarks notes the parts that have ended before their parents, and removes the marks of those whose parents have ended since.
func (r *run) inheritSplitMarks(marks []ports.Entry, messages []flow.Record) {
	if len(marks) == 0 {
		return
	}
	inFlight := map[string]bool{}
	for i := range messages {
		inFlight[messages[i].MessageID] = true
	}
	for _, mark := range marks {
		id := strings.TrimPrefix(mark.MessageID, ports.SplitPrefix)
		if part, _ := flow.ParsePartID(id); inFlight[part.Parent] {
			r.inheritSplitMark(id, mark.Payload)
		} else {
			r.afterStart(func() { r.ReleaseSplitMark(id) })
		}
	}
}

func (r *run) inheritSplitMark(id string, mark []byte) {
	r.Table.AddPart(id, flow.ParseFailedStep(string(mark)))
	r.Table.AddSplitMark(id)
}

// leaveStopped closes a workflow that an operator has stopped, before the start of the rest.
func (a *Adapter) leaveStopped(ctx context.Context, u *unit) {
	if err := u.workflow.node.close(ctx); err != nil {
		a.log.Warn("a workflow that is stopped could not be closed", "workflow", u.cfg.ID, "error", err)
	}
	u.state.Store(uint32(StateStopped))
	a.log.Warn("the workflow stays stopped, as an operator has asked for when another node led", "workflow", u.cfg.ID)
}
