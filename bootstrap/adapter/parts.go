package adapter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// A part of a message that fails becomes a message of its own, while the others go on. Its id is made of the message's id and of
// where the part was, so that it is the same if the message is taken over and fails again.

// partLike are ids that end as partForm does, but for marks of exclamation that sourceID has added.
var partLike = regexp.MustCompile(`![0-9]+\.[0-9]+!*$`)

// partID names a part that a step has failed: the step's place among the steps of the workflow, and the part's number in the message,
// both from 1.
func partID(message string, step, part int) string {
	return message + "!" + strconv.Itoa(step) + "." + strconv.Itoa(part)
}

// generatedID are ids that nobody has chosen: those of files and new messages, and of what came out of these.
var generatedID = regexp.MustCompile(`^[0-9a-f]{8}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{12}(![0-9.!]+)?$`)

// batchID names a batch of a message that services have split, counted from 1. After an id that senders can choose it ends like that of a
// part, so that batch 2 of message 1001 is not taken for message 1001#2.
func batchID(message string, number int, forms Forms) string {
	switch {
	case number == 1:
		return message
	case forms < PartForms, generatedID.MatchString(message):
		return message + "#" + strconv.Itoa(number)
	}
	return partID(message, 0, number)
}

// sourceID keeps the ids that sources choose apart from those of parts, unless the message has begun under the source's own id.
func (l *loop) sourceID(id string) string {
	if strings.Contains(id, "!") && partLike.MatchString(id) && l.run.understood() >= PartForms && l.run.idle.statusOf(id) == notIdle {
		return id + "!"
	}
	return id
}

// errAlreadySplit: the part is under way by itself already, or has come to its end before.
var errAlreadySplit = errors.New("it has become a message of its own before")

// splitOff makes a message of its own of a part that has failed, and gives it to the workflow's on-errors. It returns an error if the message
// that the part belongs to has to stop, too, or has failed because no on-error takes the part.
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
	err = l.divert(child, failure)
	if child.senderError != nil && m.senderError == nil {
		m.senderError = fmt.Errorf("part %d has failed, though the others may have come to their end: %w", number, child.senderError)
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
	// Nobody can take it: the whole message has failed, and brings the part back when it is tried again. Or an operator drops the message,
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
		if l.run.failed != nil { // which may just have taken it
			l.run.adapter.forgetStored(l.run.ctx, l.run, id)
		}
		return errDropped
	}
	return &stepError{step: failure.step, err: err, needsRewind: true}
}

// child is the message that a part becomes. The mirror has it, so that it is not lost if this node ends.
func (l *loop) child(m *message, id string, part Batch) (*message, error) {
	if l.run.idle.statusOf(id) != notIdle {
		return nil, errAlreadySplit
	}
	part.SetMeta(MetaMessageID, id)
	child := &message{id: id, workflow: m.workflow, parts: 1, carrying: m.carrying}
	child.batches, child.next, child.possibleDuplicate, child.forms = []Batch{part}, m.next, m.possibleDuplicate, m.forms
	child.arrived, child.noRedelivery, child.resumed = m.arrived, true, true
	child.stepWatch = m.stepWatch.fork()
	child.lastStep.Store(m.lastStep.Load())
	var err error
	if child.saved, err = l.takeSnapshot(child); err != nil {
		return nil, &stepError{step: textAt(m.lastStep.Load()), err: err, needsRewind: true}
	}
	ctx, cancel := outlasting(l.ctx, l.run.options.Grace/4) // nobody here would go on with a part that the mirror alone knows of
	defer cancel()
	done, err := l.intoMirror(ctx, Entry{
		MessageID: id, Workflow: m.workflow, State: cluster.EntryReceived, Step: textAt(child.lastStep.Load()), Payload: child.saved.encoded, Received: m.arrived,
		PossibleDuplicate: m.possibleDuplicate,
		// Else a node of version b8ea75b would wait for the source to deliver the part.
		Released: l.workflow.awaitsSource && l.workflow.cfg.OnTakeover == TakeoverReplay,
	})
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

// savedBatches are the batches as the last service that has finished has left them, nil if they are not kept.
func (l *loop) savedBatches(m *message) []Batch {
	if m.saved.batches != nil {
		return m.saved.batches
	}
	if m.saved.encoded == nil {
		return nil
	}
	batches, err := l.run.codec.Unmarshal(m.saved.encoded)
	if err != nil {
		return nil
	}
	return batches
}
