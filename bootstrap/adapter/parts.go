package adapter

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// A part of a message that fails becomes a message of its own, while the others go on. Its id is made of the message's id and of
// where the part was, so that it is the same if the message is taken over and fails again.

// partLike matches ids that end like the name of a part, of a batch or of what an on-error gets, with or without the exclamation marks
// that sourceID adds.
var partLike = regexp.MustCompile(`!([0-9]+\.[0-9]+|/[0-9]+|error)!*$`)

// partID names a part that a step has failed: the step's place among the steps of the workflow, and the part's number in the message,
// both from 1.
func partID(message string, step, part int) string {
	return message + "!" + strconv.Itoa(step) + "." + strconv.Itoa(part)
}

// generatedID matches ids that no sender has chosen: those of files and of messages without an id, and of their parts.
var generatedID = regexp.MustCompile(`^[0-9a-f]{8}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{12}(![0-9.!]+)?$`)

// batchID names a batch of a message that services have split, counted from 1. If a sender chose the message's id, the batch's id has
// the form of a part's id, so that batch 2 of message 1001 is not taken for message 1001#2.
func batchID(message string, number int, forms Forms) string {
	switch {
	case number == 1:
		return message
	case forms < PartForms, generatedID.MatchString(message):
		return message + "#" + strconv.Itoa(number)
	}
	return partID(message, 0, number)
}

// sourceID appends "!" to an id from a source that looks like the name of a part, so that the two cannot collide.
func (l *loop) sourceID(id string) string {
	if !strings.Contains(id, "!") || !partLike.MatchString(id) || l.run.understood() < PartForms {
		return id
	}
	if payload := l.run.idle.payloadOf(id); payload != nil && l.run.adapter.codec.Forms(payload) < PartForms {
		return id // the message has begun under this id, beside nodes of version 0.1.0
	}
	return id + "!"
}

// errAlreadySplit says that a part is under way as a message of its own, or has been finished as such.
var errAlreadySplit = errors.New("it has become a message of its own before")

// splitOff makes a failed part a message of its own, and gives that to the workflow's on-errors. It returns an error if the parent
// message has to stop, too, or has failed because no on-error takes the part.
func (l *loop) splitOff(m *message, part Batch, number int, failure *stepError) error {
	step := len(l.workflow.services) + 1
	if i, isService := l.workflow.stepIndex[failure.step]; isService {
		step = i + 1
	}
	id := partID(m.id, step, number)
	counts := &l.workflow.counters.parts
	if l.run.flights.tryEnter(id) != nil {
		counts.leave(m, partRepeated, 1)
		return nil
	}
	defer l.run.flights.leave(id)
	child, err := l.child(m, id, part)
	if errors.Is(err, errAlreadySplit) {
		counts.leave(m, partRepeated, 1)
		return nil
	}
	if err != nil {
		return err
	}
	m.possibleDuplicate = l.run.splitParts.addFailed(id) || m.possibleDuplicate
	m.parts--
	l.noteFailure(child, failure)
	err = l.divertPart(m, child, failure)
	if child.senderError != nil && m.senderError == nil {
		m.senderError = &partError{number: number, err: child.senderError}
	}
	switch {
	case err == nil:
		if child.state.isMirrored() {
			m.diverted = append(m.diverted, id)
		}
		return nil
	case errors.Is(err, errStored), errors.Is(err, errHeld):
		return nil
	case errors.Is(err, errLeft) && m.drop.Load() == nil:
		l.giveBack(child, err)
		return err
	}
	// No on-error takes the part: the parent has failed, and contains the part when it is tried again. Or an operator drops the parent,
	// and the part with it.
	m.parts++
	m.possibleDuplicate = m.possibleDuplicate || child.possibleDuplicate // an on-error may have it
	ctx, cancel := outlasting(l.ctx, l.run.options.Grace/4)
	defer cancel()
	released := l.run.write(ctx, l.workflow.log, id, "released", func(ctx context.Context) error { return l.run.release(ctx, id) })
	l.run.splitParts.remove(id)
	if released != nil {
		return cmp.Or(l.halted(), released)
	}
	if m.drop.Load() != nil {
		if l.run.options.Failed != nil { // the store may just have taken the part
			l.run.adapter.forgetStored(l.run.ctx, l.run, id)
		}
		return errDropped
	}
	return &stepError{step: failure.step, err: err, needsRewind: true}
}

// child makes the message that a part becomes, and puts it into the mirror, so that it is not lost if this node ends.
func (l *loop) child(m *message, id string, part Batch) (*message, error) {
	if l.run.idle.statusOf(id) != notIdle {
		return nil, errAlreadySplit
	}
	part.SetMeta(MetaMessageID, id)
	child := &message{id: id, workflow: m.workflow, parts: 1, borrowed: m.borrowed}
	child.batches, child.next, child.possibleDuplicate, child.forms = []Batch{part}, m.next, m.possibleDuplicate, m.forms
	child.arrived, child.noRedelivery, child.resumed = m.arrived, true, true
	child.stepWatch = m.stepWatch.fork()
	child.lastStep.Store(m.lastStep.Load())
	var err error
	if child.saved, err = l.takeSnapshot(child); err != nil {
		return nil, &stepError{step: textAt(m.lastStep.Load()), err: err, needsRewind: true}
	}
	ctx, cancel := outlasting(l.ctx, l.run.options.Grace/4) // a write that was cut off could leave a part in the mirror that this node does not know of
	defer cancel()
	done, err := l.intoMirror(ctx, Entry{Entry: cluster.Entry{
		MessageID: id, WorkflowID: m.workflow, State: cluster.EntryReceived, Step: textAt(child.lastStep.Load()), Payload: child.saved.encoded, Received: m.arrived,
		PossibleDuplicate: m.possibleDuplicate,
		Released:          l.workflow.source.deliversAgain() && l.workflow.cfg.OnTakeover == TakeoverReplay,
	}})
	switch {
	case errors.Is(err, ErrRefused): // say, it is too large; then the store alone has it
	case err != nil:
		return nil, cmp.Or(l.halted(), err)
	case done:
		return nil, errAlreadySplit
	default:
		child.become(stateReceived)
	}
	return child, nil
}

// savedBatches returns the batches as the last finished service left them; nil if there is no snapshot.
func (l *loop) savedBatches(m *message) []Batch {
	if m.saved.batches != nil {
		return m.saved.batches
	}
	if m.saved.encoded == nil {
		return nil
	}
	batches, err := l.run.adapter.codec.Unmarshal(m.saved.encoded)
	if err != nil {
		return nil
	}
	return batches
}
