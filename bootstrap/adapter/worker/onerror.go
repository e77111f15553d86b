package worker

import (
	"context"
	"errors"
	"fmt"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/payload"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/plugins/component"
)

// This file runs the services of an on-error.

// serveAndProduce takes a copy of a batch through the services of an on-error, and gives the result to its producer. A repeat begins
// with the first service, and leaves out the confirmed writes.
func (p *write) serveAndProduce(ctx context.Context, given ports.Batch) error {
	if len(p.loop.Workflow.Counters) > 0 {
		ctx = ports.WithCall(ctx, func(c *ports.Call) { c.Numbers = newStepNumbers(p.task, func() {}) })
	}
	batches := []ports.Batch{given.Copy()}
	for i := range p.producer.Services {
		s := &p.producer.Services[i]
		if err := p.interruptionError(); err != nil {
			return err
		}
		made, err := p.serveOnError(ctx, s, batches)
		if err != nil {
			return fmt.Errorf("%s: %w", s.ID, err)
		}
		batches = made
	}
	id := idAfterServices(p.order.ID, given, batches)
	for i, b := range batches {
		if err := p.interruptionError(); err != nil {
			return err
		}
		p.stamp(b, record.HandledID(id, i+1, p.order.Format), p.order.Duplicate)
		attempt := p.watchProducer(b)
		err := p.producer.Produce(withAttempt(ctx, attempt), b)
		attempt.End(err)
		if err != nil {
			return err
		}
	}
	return nil
}

// serveOnError runs one service of an on-error. A failed part fails the whole on-error, unless a handler follows.
func (p *write) serveOnError(ctx context.Context, s *Service, batches []ports.Batch) ([]ports.Batch, error) {
	start := p.timing.watch.Start(&s.Probe)
	r := flow.Serve{Identity: p.order.Identity, Naming: payload.ByNumber(p.order.Format, s.ID)}
	r.Attempt = ports.Attempt{MessageID: p.order.ID, Step: s.ID, Repeated: p.order.Duplicate, Term: p.loop.term.name}
	r.Identity.Scope = r.Identity.Scope.Within(s.ID)
	if s.Journal != 0 && p.order.Format >= component.FormatUniform {
		j := openJournal(p.loop, p.id, s.ID, p.journalKey(s, batches), p.payload.Envelope.Choices)
		defer j.end()
		defer j.flush() //nolint:contextcheck // it also runs when ctx has ended
		ctx = ports.WithCall(ctx, func(c *ports.Call) { c.Step = &ports.StepCall{Log: &ports.WriteLog{}, Journal: j} })
	}
	attempt := p.watchService(s.ID, true, batches)
	made, err := process(withAttempt(p.timing.observed(ctx, &s.Step, start, attempt), attempt), s.Service, r, batches, false)
	endService(attempt, &made, err)
	if err == nil && len(made.Failed) > 0 && !s.Passes {
		err = made.Reason()
	}
	p.timing.watch.Stop(&s.Probe, start, err)
	return made.Batches(), err
}

// journalKey identifies one call of such a service. Another failure, or another rest of the message, is reported again.
func (p *write) journalKey(s *Service, batches []ports.Batch) string {
	parts := fmt.Sprint(payload.NamesOf(p.payload.Batches()...), payload.NamesOf(batches...))
	return "on-error " + ports.DigestOf(s.Journal.String(), p.order.ID, p.order.Cause.Step, parts).String()
}

// idAfterServices returns the id for what the services of an on-error have made of a batch. If they have split or merged the rest of a
// partly delivered batch, the places of the results do not identify them: the next attempt may have another rest. A receiver would then
// drop new parts as duplicates, so the id names the rest.
func idAfterServices(id string, given ports.Batch, made []ports.Batch) string {
	if !lacksParts(given) {
		return id
	}
	parts, placed := 0, true
	for _, b := range made {
		parts, placed = parts+b.Parts(), placed && lacksParts(b)
	}
	if placed && parts == given.Parts() {
		return id
	}
	places := make([]int, given.Parts())
	for i := range places {
		places[i], _ = given.Place(i)
	}
	return record.RestID(id, places)
}

// lacksParts reports whether the parts of a batch have their places in a larger one.
func lacksParts(b ports.Batch) bool {
	if b.Parts() == 0 {
		return false
	}
	_, total := b.Place(0)
	return total > b.Parts()
}

var errInterrupted = errors.New("interrupted")

// interruptionError is interruption within a request, which finds the reason itself.
func (p *write) interruptionError() error {
	if p.interruption().Result != flow.OK {
		return errInterrupted
	}
	return nil
}

// abandon frees the keys of a message and calls Options.Abandon, unless another node has finished the message.
func (l *Loop) abandon(t *task) {
	if order := t.operator.dropping(); order != nil && order.FinishedBy != "" {
		return
	}
	t.freeKeys()
	if l.term.Abandon != nil {
		l.term.Abandon(l.term.Work, l.Workflow.Config.ID, t.id, t.payload.Saved().Encoded())
	}
}
