package adapter

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/payload"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/bootstrap/adapter/recovery"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/adapter/worker"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// This file sends a copy of a message from the history. A copy is a new message: it has nothing of the keys and the writes of its original.

// Original is what the history has kept of a message.
type Original struct {
	MessageID, Workflow string
	// Payload is the message as it was received, or as an operator has corrected it after the service Step.
	Payload []byte
	Step    string
	// Keys are recorded as the business keys of a copy that begins after a service.
	Keys []ports.Key
}

// CopyPlan is how a copy passes its workflow as that is now.
type CopyPlan struct {
	// Step is the service after which it begins, or "".
	Step string
	// Warning is what a deployment has changed about the services before that, or "".
	Warning string
}

// plannedCopy is a copy that has no id yet.
type plannedCopy struct {
	CopyPlan
	loop     *worker.Loop
	batches  []ports.Batch
	envelope record.Envelope
}

// PlanCopy returns what Resend would do now, and changes nothing. The error is why no copy can be sent.
func (a *Adapter) PlanCopy(ctx context.Context, o Original) (CopyPlan, error) {
	r, unlock, err := a.lockWorkflows(ctx, o.Workflow)
	if err != nil {
		return CopyPlan{}, err
	}
	defer unlock()
	c, err := r.planCopy(o)
	return c.CopyPlan, err
}

// Resend gives a workflow a copy of a message, under an id that no message has had. It returns when the mirror has the copy.
func (a *Adapter) Resend(ctx context.Context, o Original, id string) error {
	r, unlock, err := a.lockWorkflows(ctx, o.Workflow)
	if err != nil {
		return err
	}
	defer unlock()
	c, err := r.planCopy(o)
	if err != nil {
		return err
	}
	copied, err := r.newCopy(o, c, id)
	if err != nil {
		return fmt.Errorf("the copy of message %s cannot be encoded: %w", o.MessageID, err)
	}
	claim, _ := r.Table.TryClaim(copied.MessageID) // no other message has the id
	if err := r.insertCopy(copied.Entry); err != nil {
		claim.Release()
		if errors.Is(err, ports.ErrRefused) {
			return fmt.Errorf("the mirror does not take the copy: %w", err)
		}
		return inDoubt{fmt.Errorf("the copy %s may or may not be sent by the next master; look for it before you try again: %w", id, err)}
	}
	if o.Step != "" && r.Recorder != nil && c.loop.Workflow.Config.History != spec.HistoryOff {
		r.RecordCopyKeys(&copied, o.MessageID, o.Keys)
	}
	c.loop.ReplayLater(worker.Replay{Claim: claim, Record: copied, Original: o.MessageID})
	return nil
}

// planCopy decides how a copy begins. The caller holds the lifecycle lock.
func (r *run) planCopy(o Original) (c plannedCopy, err error) {
	if c.loop = r.loopOf(o.Workflow); c.loop == nil {
		return c, r.notRunning(o.Workflow)
	}
	w := c.loop.Workflow
	if origin := r.adapter.changeOrigin(w.Config, o.Payload); origin != "" {
		return c, fmt.Errorf("an old change could replace a newer value; bootstrap workflow changes %s --resend sends the next list in full", origin)
	}
	if c.batches, err = payload.Decode(r.Codec, o.Payload); err != nil {
		return c, fmt.Errorf("the payload of message %s cannot be read: %w", o.MessageID, err)
	}
	kept, _ := record.ParseEnvelope(r.Codec.Envelope(o.Payload)) // without a route, the step is found by its id
	c.envelope.Tracked = kept.Tracked
	if o.Step != "" {
		if c.CopyPlan, err = locateCopy(&w.Policy, kept.Route, o.Step); err != nil {
			return c, fmt.Errorf("the correction of message %s was made after the service %s, and a copy cannot begin there any more: %w; "+
				"change the adapter file back, or have the corrected message sent again", o.MessageID, o.Step, err)
		}
		c.envelope.Route = w.Policy.Route.String()
	}
	if c.envelope.Ticket, err = ticketOfCopy(w, c, kept.Ticket); err != nil {
		return c, fmt.Errorf("message %s cannot be sent again: %w", o.MessageID, err)
	}
	return c, nil
}

// locateCopy finds a step of a recorded route in the current workflow, by the rules for a retry.
func locateCopy(p *flow.Policy, recordedRoute, step string) (plan CopyPlan, err error) {
	at := flow.Bookmark{Route: recordedRoute, Step: step, Failed: true, Released: true}
	route, next, err := p.Locate(at)
	if err != nil {
		return plan, err
	}
	if i := slices.IndexFunc(route.Stations[next:], func(s record.Station) bool { return s.Behind }); i >= 0 {
		return plan, fmt.Errorf("the message has passed the service %s, which now comes after one that it has not passed", route.Stations[next+i].ID)
	}
	if next > 0 {
		plan.Step = p.Services[next-1].ID
	}
	plan.Warning = strings.TrimPrefix(warningOf(p, at), "warning: ")
	return plan, nil
}

// ticketOfCopy returns the line of a copy, without a number. It is zero for a workflow without order-by. kept is the ticket of the original.
func ticketOfCopy(w *worker.Workflow, c plannedCopy, kept record.Ticket) (ticket record.Ticket, err error) {
	if !w.Policy.IsKeyed() {
		return ticket, nil
	}
	ticket.By = w.Policy.OrderBy
	if c.Step != "" && kept.By == ticket.By && kept.Value != 0 { // order-by reads the message as it was received
		ticket.Value = kept.Value
		return ticket, nil
	}
	ticket.Value, err = w.OrderValue(c.batches...)
	return ticket, err
}

// newCopy gives a copy its id, its metadata and its place at the end of a line.
func (r *run) newCopy(o Original, c plannedCopy, id string) (copied flow.Record, err error) {
	defer ports.Recover("encoding", &err)
	copied.Entry.Entry = cluster.Entry{MessageID: id, WorkflowID: o.Workflow, State: cluster.EntryReceived, Step: c.Step, Received: time.Now()}
	for _, b := range c.batches {
		b.SetMeta(ports.MetaMessageID, copied.MessageID)
		b.SetMeta(ports.MetaResentFrom, o.MessageID)
		b.RemoveMeta(record.MetaFirstAttempt)
	}
	if c.loop.Workflow.Policy.IsKeyed() {
		c.envelope.Ticket.Number = r.Table.NewNumber(o.Workflow)
		// The copy counts as released: it does not pass the feeder, so it may begin before an earlier message has joined the line.
		copied.Ticket, copied.Released = c.envelope.Ticket, true
	}
	format := r.Understood()
	payload.NameReceived(c.batches, format)
	encoded, err := r.Codec.Marshal(c.batches, format)
	if err != nil {
		return copied, err
	}
	copied.Payload = r.Codec.WithEnvelope(encoded, c.envelope.Encode())
	return copied, nil
}

// insertCopy commits a copy. Only a stop interrupts that. If a caller could, the mirror might keep an entry that no worker processes.
//
// The step of an entry is a change of its own. Without it the next master would give a correction to the start of the workflow, so a memo
// makes that master discard an entry whose insertion was interrupted.
func (r *run) insertCopy(e ports.Entry) error {
	w, ctx := r.writer(), r.Receiving
	if e.Step == "" {
		_, err := w.Insert(ctx, e, false)
		return err
	}
	interrupted := e
	interrupted.Reason = record.Failure{Step: e.Step, Text: "the insertion of a copy was interrupted"}.String()
	memo := record.InsertionMemo(&interrupted)
	if _, err := w.Insert(ctx, memo, false); err != nil {
		return err
	}
	_, err := w.Insert(ctx, e, false)
	if err != nil && !errors.Is(err, ports.ErrRefused) {
		return err
	}
	return errors.Join(err, w.Release(ctx, memo.MessageID))
}

// isCorrected reports whether an operator has edited the content or the metadata of a stored message.
func (r *run) isCorrected(f ports.Failed) bool {
	if !f.Edited.IsZero() {
		return true
	}
	envelope := recovery.CopyOf(r.Codec, f).Envelope
	if envelope.Revision.Edited == 0 || envelope.Stored == nil {
		return false
	}
	// The edit is from another node, or the revision is only that of a choice.
	batches, err := payload.Decode(r.Codec, f.Payload)
	return err == nil && !slices.Equal(envelope.Stored, payload.DigestsOf(batches...))
}
