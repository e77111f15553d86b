package simulation_test

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/component"
)

// gathered is the size of the batches of a gathering producer.
const gathered = 3

// producer is that of the workflow, or of its on-error.
type producer struct {
	stateless
	master         *master
	step, receiver string
	// turn lets a gathering producer send one message at a time. left says that it has left a message at a stop.
	turn chan struct{}
	left bool
}

func (*producer) Unconnected() error { return nil }
func (p *producer) Idempotent() bool { return p.receiver == table || p.receiver == collected }

func (p *producer) Open(context.Context) error {
	if p.step != onError {
		p.master.noteStart()
	}
	return nil
}

func (p *producer) Grouping() ports.Grouping {
	switch w := p.master.world; {
	case !w.Groups || p.receiver == collected && w.Mutation != collectedInGroup:
		return ports.NoGroups
	case p.receiver == appended:
		return ports.Appends
	}
	return ports.TakesGroups
}

func (p *producer) Ledger() ports.Ledger {
	if p.receiver != table {
		return ports.Ledger{TakesRuns: p.master.world.Runs}
	}
	return ports.Ledger{TakesRuns: p.master.world.Runs, Has: func(_ context.Context, key string) (bool, error) {
		w := p.master.world
		defer w.call(p.master, "recall %s", key)()
		if p.master.isDead() || w.fails("connect", key) {
			return false, errAway
		}
		return w.rows[key] != nil, nil
	}}
}

// ProduceGroup continues after a refusal or not, by chance, and may lose the answer for the whole group.
func (p *producer) ProduceGroup(ctx context.Context, g ports.Group) []error {
	w, first := p.master.world, g.Writes[0].Batch.Meta(ports.MetaMessageID)
	if w.duringGroup != nil {
		w.duringGroup(p.master, g)
	}
	var all []*write
	results := slices.Repeat([]error{ports.ErrNotAttempted}, len(g.Writes))
	for i, member := range g.Writes {
		if member.Term != "" {
			unlock := w.lock()
			w.checkStampsAreMirrored(member.Batch.Meta(ports.MetaMessageID))
			unlock()
		}
		accepted, err := p.send(member.Context, member.Batch, true) //nolint:contextcheck // it ends with ctx
		if all, results[i] = append(all, accepted...), err; err != nil && (w.Seed%2 == 0 || !component.IsContent(err)) {
			break
		}
	}
	defer w.call(p.master, "end the group of %s", first)()
	if p.master.isDead() || ctx.Err() != nil || w.fails("commit", first) {
		for _, member := range g.Writes {
			w.note(unanswered, member.Batch.Meta(ports.MetaMessageID))
		}
		return slices.Repeat([]error{errAway}, len(g.Writes))
	}
	if g.Writes[0].Term != "" {
		w.records += len(g.Writes)
	}
	w.largestGroup = max(w.largestGroup, len(g.Writes))
	confirm(all)
	return results
}

func (p *producer) Produce(ctx context.Context, b ports.Batch) error {
	w, send := p.master.world, p.gather
	if progress := ports.CallOf(ctx).Progress; progress != nil && w.InTurn {
		return p.sendInTurn(ctx, b, progress)
	}
	if !w.Gathers || p.step == onError {
		send = func(ctx context.Context, b ports.Batch) ([]*write, error) { return p.send(ctx, b, true) }
	}
	accepted, err := send(ctx, b)
	defer w.lock()()
	confirm(accepted)
	return err
}

// sendInTurn makes a write for each part that is not confirmed, as the producer http does.
func (p *producer) sendInTurn(ctx context.Context, b ports.Batch, progress ports.Progress) error {
	return ports.InTurn(b.Parts(), func(i int) error {
		write := ports.DigestOf(b.Digest(i).String())
		if progress.IsConfirmed(b.Name(i), write) {
			return nil
		}
		one, others := b.Copy(), map[int][]ports.Batch{}
		for other := range b.Parts() {
			others[other] = nil
		}
		delete(others, i)
		one.Replace(others) // it keeps its place
		accepted, err := p.send(ctx, one, true)
		if err != nil {
			return ports.FailureAt(err, 0)
		}
		unlock := p.master.world.lock()
		confirm(accepted)
		unlock()
		progress.Confirm(b.Name(i), write)
		progress.Commit()
		return nil
	})
}

// gather takes the next message while this one waits, and repeats failures itself.
func (p *producer) gather(ctx context.Context, b ports.Batch) ([]*write, error) {
	w, g := p.master.world, ports.CallOf(ctx).Gathering
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	select {
	case p.turn <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	defer func() { <-p.turn }()
	if g.Taken(); p.left {
		return nil, component.ErrNotSent
	}
	for try := 0; ; try++ {
		accepted, err := p.send(ctx, b, false)
		if _, some := errors.AsType[*component.PartErrors](err); err == nil || some || ctx.Err() != nil {
			return accepted, err
		}
		if w.Mutation == impatientBatch {
			return nil, &flow.GivenUpError{Err: err}
		}
		if err := g.Repeat(ctx, err, try); err != nil {
			p.left = errors.Is(err, component.ErrNotSent)
			if _, givenUp := errors.AsType[*flow.GivenUpError](err); givenUp { // a crash may come before the on-error sees it
				unlock := w.lock()
				w.note(failed, partsOf(b)[0].Name)
				unlock()
			}
			return nil, err
		}
	}
}

// send delivers a batch. It may fail before anything has arrived or, with losesAnswers, after the arrival of all or some parts.
func (p *producer) send(ctx context.Context, b ports.Batch, losesAnswers bool) (accepted []*write, result error) {
	w, id, parts, format := p.master.world, b.Meta(ports.MetaMessageID), partsOf(b), ports.CallOf(ctx).Format()
	defer func() {
		if result == nil && w.Tracked {
			ports.CallOf(ctx).Answer(ports.Answer{Destination: p.receiver, Text: id + " " + ports.TraceOf(ctx).Parent})
		}
		if result != nil && !component.IsContent(result) {
			defer w.lock()()
			w.note(unanswered, id)
		}
	}()
	unlock := w.call(p.master, "%s %v as %s", p.step, names(parts...), id)
	if p.master.crashOnPoison(p.step, parts[0]); p.master.isDead() || ctx.Err() != nil || w.fails("connect", id) {
		unlock()
		return nil, cmp.Or(ctx.Err(), errAway)
	}
	place, _ := record.ParsePartID(id)
	splitOff := place.Step > 0 || b.Meta(record.MetaFirstAttempt) != ""
	if p.step != onError && !splitOff && !p.Idempotent() {
		w.passConfirmed(messageOf(parts[0].Name))
	}
	lost, refused, view := losesAnswers && w.fails("answer", id), map[int]error{}, b.(*message.Batch).View()
	for i, line := range parts {
		if line.Bad == p.step {
			refused[i] = errBad
			w.note(failed, line.Name)
			continue
		}
		if losesAnswers && w.fails("part", line.Name) {
			if refused[i] = errAway; w.draw("arrives", line.Name)%2 == 0 {
				continue
			}
		}
		for _, order := range names(line) {
			own := &write{
				step: p.step, receiver: p.receiver, order: order, trail: line.Trail, key: message.PartID(view, i, format), format: format,
				content: b.Digest(i), name: message.PositionalID(view, i), marked: message.MetaText(view[i], ports.MetaPossibleDuplicate) != "",
				splitOff: splitOff, byWorker: p.master.isWorker(), stamps: b.Meta(metaStamps),
			}
			if (checker{w}).add(own); refused[i] == nil {
				accepted = append(accepted, own)
			}
		}
	}
	latency := time.Duration(w.draw("latency", id)%3) * time.Millisecond
	unlock()
	wait.Sleep(ctx, latency)
	defer w.call(p.master, "answer %s, lost %t, refused %v", id, lost, refused)()
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case lost:
		return nil, errAway
	case len(refused) > 0:
		return accepted, &component.PartErrors{Failed: refused}
	}
	return accepted, nil
}
