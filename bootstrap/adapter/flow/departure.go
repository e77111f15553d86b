package flow

import (
	"errors"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/plugins/component"
)

// HaltError is why a message is left unfinished.
type HaltError struct {
	Cause error
	// fenced says that a produce had the result Fenced.
	fenced bool
}

// Halt returns the Err of the result Halted.
func Halt(cause error) error { return &HaltError{Cause: cause} }

// Error names the cause.
func (e *HaltError) Error() string { return "not finished here: " + e.Cause.Error() }

// Unwrap returns the cause.
func (e *HaltError) Unwrap() error { return e.Cause }

// departure ends the work on a message that is not finished. The message stays with its source, in the mirror, or with an operator.
type departure struct {
	*Message
	outcome Outcome
}

// leave ends the work on a message that is halted.
func (m *Message) leave(why error) { departure{m, Outcome{Kind: Left, Err: why}}.halted() }

// returnToSource gives a failed message back to its source. If a receiver may have it and the source delivers it again under the same id,
// the mirror keeps the entry, so that the next produce is marked.
func (d departure) returnToSource() {
	d.emit(Note{Kind: NoteReturned, Err: d.outcome.Err, Invalid: validationOf(d.Message, d.outcome.Err).isExplained()})
	d.awaitAny(Pause{Kind: BeforeReturn}, func(e Event) {
		switch {
		case d.facts.Dropping:
			d.drop()
		case e.Result == Halted:
			d.leave(e.Err)
		case d.policy.Source.deliversAgain() && (d.writes.Whole > ports.NotSent || freezing{d.Message}.state() != record.NotFrozen):
			d.rest(Awaited, "")
			d.giveBack(d.outcome)
		case d.mayAwaitRepeat():
			d.awaitRepeat(d.outcome.Err, false, func() { d.giveBack(d.outcome) })
		default:
			d.rememberReturn(RememberReturned{Commit: true, Return: record.Return{Refused: component.IsContent(d.outcome.Err)}})
			d.release()
		}
	})
}

// release takes the message out of the mirror, and gives it back to its source.
func (d departure) release() {
	d.awaitAny(Release{}, func(e Event) {
		if e.Result == Halted && !errors.Is(e.Err, ports.ErrWorkflowStopping) && d.outcome.Kind == Returned {
			d.leave(e.Err)
			return
		}
		d.become(stageEnded)
		d.count(PartReturned, d.parts)
		d.giveBack(d.outcome)
	})
}

// halted fails the delivery and changes nothing in the mirror, so that the next master continues with the message.
func (d departure) halted() {
	why := d.outcome.Err
	if errors.Is(why, component.ErrTakenBack) {
		d.release()
		return
	}
	halt, isHalt := errors.AsType[*HaltError](why)
	stopsAlone := errors.Is(why, ports.ErrWorkflowStopping) || errors.Is(why, ports.ErrRevoked)
	refused := errors.Is(why, ports.ErrRefused) || isHalt && halt.fenced
	if d.origin.owned && (d.entry.stage == stageNew || d.facts.Unmirrored && !stopsAlone && !refused) {
		d.note(NoteLost, why)
	}
	if stopsAlone {
		d.forNextStart()
		return
	}
	d.note(NoteLeft, why)
	if !refused {
		if d.entry.stage == stageNew && !d.origin.owned { // only its source has it
			d.count(PartReturned, d.parts)
		}
		d.rememberReturn(RememberReturned{}) // a stopping adapter still takes what its senders have sent, and that may be this message again
		d.giveBack(d.outcome)
		return
	}
	// This node still works, so no takeover may come.
	d.note(NoteError, why)
	if d.origin.owned && d.entry.stage.isMirrored() {
		d.rest(OnHold, why.Error())
		d.park()
		d.end(d.outcome)
		return
	}
	d.count(PartReturned, d.parts)
	d.rememberReturn(RememberReturned{})
	d.awaitAny(Pause{Kind: BeforeReturn}, func(Event) { d.giveBack(d.outcome) })
}

// forNextStart ends an unfinished message whose workflow stops, or whose source takes it back, while this node continues to lead. The mirror
// keeps it if no source has it, or if it may have had an effect: it must not start over in a workflow that has changed.
func (d departure) forNextStart() {
	if !errors.Is(d.outcome.Err, ports.ErrRevoked) {
		d.note(NoteStopped, nil)
	}
	switch exposed := (d.writes.Whole > ports.NotSent || d.at.affected && !d.facts.Dropping) && !d.policy.Source.Shared; {
	case !d.entry.stage.isMirrored():
		d.count(PartReturned, d.parts)
	case d.origin.owned, exposed && !d.policy.Source.deliversAgain():
		d.rest(Leftover, "")
	case exposed:
		d.rest(Awaited, "")
	default:
		d.rememberReturn(RememberReturned{})
		d.release()
		return
	}
	d.giveBack(d.outcome)
}

// putBack lets a message wait for an operator as it did before it was sent.
func (d departure) putBack() {
	if d.origin.order.From == InStore {
		d.count(PartStored, d.parts) // they count again at the next retry
	}
	d.emit(PutBack{Writes: d.lastingWrites(true), AfterServices: d.origin.order.From == InStore && freezing{d.Message}.keepsProgress(), Parts: d.parts})
	if errors.Is(d.outcome.Err, ports.ErrGateShut) || errors.Is(d.outcome.Err, ports.ErrStopping) || errors.Is(d.outcome.Err, ports.ErrNotLeading) {
		d.settleFailed(d.outcome.Err)
	}
	d.park()
	d.end(d.outcome)
}
