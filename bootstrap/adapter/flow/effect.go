package flow

import (
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
)

// Effect is work whose result does not matter to the core.
type Effect interface{ isEffect() }

type effect struct{}

func (effect) isEffect() {}

// Effects on the table of messages in flight, the source, the store and other messages.
type (
	// Rest makes the message wait in the table. The worker adds the times and, unless the status is InStore, the payload.
	Rest struct {
		effect
		Status Status
		Record Record
		// StoreOnly says that the mirror does not have the message.
		StoreOnly bool
		// Unchanged says that the Record is the one that the table had, with its payload.
		Unchanged bool
	}
	// PutBack makes a message wait as it did before an operator sent it. Parts is its share of the parts in flight. With AfterServices
	// the last snapshot replaces the message in the store; see freezing.keepsProgress.
	PutBack struct {
		effect
		Writes        ports.Writes
		AfterServices bool
		Parts         int
	}
	// Park keeps the delivery open until an operator decides.
	Park struct{ effect }
	// GiveBack settles the delivery with a failure.
	GiveBack struct {
		effect
		Err error
	}
	// DiscardResponse forgets the response of a step that has failed.
	DiscardResponse struct{ effect }
	// RememberReturned keeps the Return for the next delivery of the id: in this term or, with Commit, in the mirror. The worker adds the
	// fields of the Envelope. Complete says that the message has passed all its steps, so that its route does not bind the next delivery.
	RememberReturned struct {
		effect
		record.Return
		Commit, Complete bool
	}
	// RecordSplit notes that this message is split off its parent at a step or, with Undo, that it is not any more.
	RecordSplit struct {
		effect
		Step string
		Undo bool
	}
	// SplitAgain records another place of a part that was split off this message before.
	SplitAgain struct {
		effect
		Part record.PartID
		By   record.FailedStep
	}
	// ForgetSplits forgets which parts were split off this message.
	ForgetSplits struct{ effect }
	// MarkParts marks the unfinished parts that were split off this message, which may send them too.
	MarkParts struct{ effect }
	// FinishParts commits that split-off parts are done. Contained says that the mirror or the store may still have them in their parent.
	FinishParts struct {
		effect
		IDs       []string
		Contained bool
	}
	// SetNote makes one attempt to commit a note of the message. An empty text removes the note.
	SetNote struct {
		effect
		Key, Text string
	}
	// ForgetCorrection removes the memo of a correction from the mirror, because the entry has the corrected message now.
	ForgetCorrection struct{ effect }
	// RemoveStored removes the message from the failed-message store.
	RemoveStored struct{ effect }
	// AwaitStandby waits a limited time until another node is in sync.
	AwaitStandby struct{ effect }
	// ReportDrop answers the order to drop the message.
	ReportDrop struct{ effect }
)

// Effects that report.
type (
	// Begin opens a Span. Step is the step on trial. A produce goes to the workflow's producer or, with OnError, to the on-error whose index
	// in the policy is Handler.
	Begin struct {
		effect
		Span    Span
		Step    string
		OnError bool
		Handler int
	}
	// Close ends a Span. Left says that the work has ended with the outcome Left.
	Close struct {
		effect
		Span         Span
		Failed, Left bool
	}
	// ResultKept reports that the draft of a service has become the payload.
	ResultKept struct{ effect }
	// StepFinished reports that the result of a service has become the saved snapshot.
	StepFinished struct{ effect }
	// Count adds parts to the account of the workflow.
	Count struct {
		effect
		Fate  Fate
		Parts int
	}
	// Note is something that has happened, for counters and the log. The comment of each kind names the other fields that it sets.
	Note struct {
		effect
		Kind      NoteKind
		Err       error
		Step      string
		Text      string
		Attempts  int
		Duplicate bool
		// Invalid is set with NoteOnError and NoteReturned for an invalid request whose sender gets the reason; see validation.go.
		Invalid bool
	}
)

// Span is a part of the work on a message that takes several requests.
type Span uint8

// The spans.
const (
	// SpanWork lasts from the first step until the message has an outcome.
	SpanWork Span = 1 << iota
	// SpanProduce lasts while the batches go to one producer.
	SpanProduce
	// SpanTrial lasts while a component works on a message that may crash nodes. The mirror has a memo of it meanwhile.
	SpanTrial
)

// NoteKind is the kind of a Note.
type NoteKind uint8

// The kinds of notes.
const (
	// NoteIllegal is a bug of the engine. Err.
	NoteIllegal NoteKind = iota
	// NoteRepeat, NoteAlreadyStored, NoteAlreadyHeld and NoteOtherWorkflow are about a delivery whose id is known; NoteReused about one whose
	// id belongs to other content.
	NoteRepeat
	NoteAlreadyStored
	NoteAlreadyHeld
	NoteOtherWorkflow
	NoteReused
	// NoteOtherSender: a delivery is refused because its id belongs to another sender. NoteOtherLogin: it counts as a repeat, although its
	// login differs from that of the first delivery.
	NoteOtherSender
	NoteOtherLogin
	// NoteAwaitsRepeat: the message is held until its sender repeats it. Err.
	NoteAwaitsRepeat
	// NoteResumed: the message continues from a record. NoteTakenUp follows when that has been read. Step, Duplicate.
	NoteResumed
	NoteTakenUp
	// NoteRetried and NoteReleased: an operator has sent a failed or a held message. Step; Text is why it was held.
	NoteRetried
	NoteReleased
	NoteFiltered
	NoteProduced
	// NoteFailed is the first failure of a message. NoteError is any failure. Err.
	NoteFailed
	NoteError
	// NoteProducerFailed: the producer has not taken the message after all retries. Err.
	NoteProducerFailed
	// NoteNobodyWaits reports that the sender of a replayed request is no longer waiting. It uses the field Step.
	NoteNobodyWaits
	// NoteFenced reports that the receiver has seen a newer term. It uses the fields Step and Err.
	NoteFenced
	// NoteOnError and NoteOnErrorFailed: an on-error, whose path is Text, has taken the message or has not. Step, Err.
	NoteOnError
	NoteOnErrorFailed
	// NoteStored has Step, Err and Attempts. NoteNotUpdated: the store has kept the earlier failure of the message. Err.
	NoteStored
	NoteNotUpdated
	// NotePostponed is NoteStored for a message that gets another attempt, which Text describes.
	NotePostponed
	// NoteHeld has the reason in Text.
	NoteHeld
	// NoteReturned: the message has failed and goes back to its source. Err.
	NoteReturned
	// NoteLeft: the message stays as it is. Err. NoteStopped: the same because only its workflow stops.
	NoteLeft
	NoteStopped
	// NoteLost: the message is left although neither a source nor the mirror has it. Err.
	NoteLost
)

// Fate is a way in which parts enter or leave a workflow. The parts that have entered and not left are in flight.
type Fate uint8

// The fates. The first two enter, the others leave.
const (
	PartReceived Fate = iota
	PartAdded
	PartProduced
	PartFiltered
	PartMerged
	PartRepeated
	PartOnError
	PartStored
	PartDropped
	PartReturned
	// Fates is their number.
	Fates
)

// count moves parts of the message into or out of the account.
func (m *Message) count(fate Fate, parts int) {
	if parts == 0 {
		return
	}
	if fate <= PartAdded {
		m.parts += parts
	} else {
		m.parts -= parts
	}
	m.emit(Count{Fate: fate, Parts: parts})
}
