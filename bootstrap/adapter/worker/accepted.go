package worker

import (
	"context"
	"errors"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/component"
)

// skipsAccepted reports whether an attempt leaves out accepted writes. A sender that gets an answer needs all writes again, because any of
// them may make that answer.
func (t *task) skipsAccepted() bool {
	return t.recordsParts() && !t.loop.Workflow.Policy.Source.Answered
}

// recordsParts reports whether the message has a ports.PartWrites.
func (t *task) recordsParts() bool {
	w := t.loop.Workflow
	return !w.Config.Legacy.RewritesAccepted && !w.Policy.AllNodes && !record.IsPositional(t.payload.Format())
}

// loadWrites reads what the notes of the message record about its writes.
func (t *task) loadWrites() (w ports.Writes) {
	notes := messageNotes{t}
	if t.record != nil && notes.Get(record.RepeatedNote) != "" {
		w = ports.SentElsewhere()
	}
	if t.recordsParts() {
		progress, _ := readProgress(notes)
		t.inheritsProgress = progress != ""
		w.Parts = ports.ParsePartWrites(t.payload.Envelope.Occurrence, notes.Get(record.AcceptedNote)+progress)
	}
	return w
}

// partWrites returns nil unless the task skipsAccepted.
func (t *task) partWrites() *ports.PartWrites {
	if !t.skipsAccepted() {
		return nil
	}
	return t.message.Writes().Parts
}

// noteAccepted commits rows of a table after a failure. If the mirror does not take them, those parts are written again, with the mark.
func (t *task) noteAccepted(table *ports.PartWrites, parts ...ports.Digest) {
	t.loop.term.offerNotes(t.putAccepted(nil, table, parts...))
}

// noteUnfinished is noteAccepted for the messages that a group has left unfinished behind its first. They may wait for a whole outage of
// one receiver, during which another can forget their keys.
func (l *Loop) noteUnfinished(writes []*write) {
	var ops []cluster.Op
	previous := writes[0].task
	for _, p := range writes {
		if p.task != previous && p.err != nil && !errors.Is(p.err, ports.ErrNotAttempted) && !component.IsContent(p.err) && !p.isEnding() {
			ops, previous = p.putAccepted(ops, p.partWrites()), p.task
		}
	}
	l.term.offerNotes(ops)
}

// putAccepted sets the record.AcceptedNote on this node, and appends the changes for the mirror.
func (t *task) putAccepted(ops []cluster.Op, table *ports.PartWrites, parts ...ports.Digest) []cluster.Op {
	if table.Len() == 0 {
		return ops
	}
	if text, notes := table.Encode(parts...), &t.loop.term.notes; text != "" && text != (messageNotes{t}).Get(record.AcceptedNote) {
		ops = notes.change(ops, t.id, record.AcceptedNote, text)
		notes.put(t.id, record.AcceptedNote, text)
	}
	return ops
}

// offerNotes makes one attempt to commit notes, and reports whether that has succeeded.
func (t *Term) offerNotes(ops []cluster.Op) bool {
	if len(ops) == 0 || t.Halted() != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(t.Work, t.Grace/4)
	defer cancel()
	return ports.Commit(ctx, t.Mirror, ops...).Err == nil
}

// endsMessage reports whether the write has delivered the last batch.
func (p *write) endsMessage() bool {
	return p.err == nil && p.order.Batch == len(p.payload.Batches())-1
}

// recordAccepted records the result of a write after which the message may still fail.
func (p *write) recordAccepted() {
	some, named := errors.AsType[*component.PartErrors](p.err)
	failsNoPart := named && len(some.Failed) == 0
	if p.partWrites() == nil || p.order.Cause != nil || failsNoPart || p.endsMessage() {
		return
	}
	b, writer := p.payload.Batches()[p.order.Batch], ports.DigestOf(p.loop.Workflow.Policy.Layout)
	for i := 0; i < b.Parts() && p.partWrites().Len() < ports.MaxRecordedParts; i++ {
		if ports.FailureAt(p.err, i) == nil {
			p.partWrites().Raise(p.partWrites().Part(b, i), ports.WriterOf(b.Digest(i), writer), ports.Accepted)
		}
	}
}

// hasAccepted reports whether an earlier attempt has delivered parts of the message.
func (t *task) hasAccepted() bool {
	return t.inheritsProgress || (messageNotes{t}).Get(record.AcceptedNote) != ""
}

// produceRest gives the workflow's producer the parts of a batch that it has not accepted.
func (p *write) produceRest(ctx context.Context, b ports.Batch) error {
	accepted, writer := map[int][]ports.Batch{}, ports.DigestOf(p.loop.Workflow.Policy.Layout)
	var due []int
	for i := range b.Parts() {
		if p.partWrites().State(p.partWrites().Part(b, i), ports.WriterOf(b.Digest(i), writer)) == ports.Accepted {
			accepted[i] = nil
		} else {
			due = append(due, i)
		}
	}
	if len(accepted) == 0 {
		return p.producer.Produce(ctx, b)
	} else if len(due) == 0 {
		return nil
	}
	b = b.Copy()
	b.Replace(accepted)
	result, failed := p.producer.Produce(ctx, b), map[int]error{}
	if result == nil || errors.Is(result, component.ErrNotSent) || errors.Is(result, component.ErrFenced) {
		return result
	}
	for at, i := range due {
		if reason := ports.FailureAt(result, at); reason != nil {
			failed[i] = reason
		}
	}
	return &component.PartErrors{Failed: failed}
}
