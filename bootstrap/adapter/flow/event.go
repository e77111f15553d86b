package flow

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Event is the result of a request. The comment of each request says which fields it fills.
type Event struct {
	Result Result
	// Err is the reason for any result but OK and Repeat.
	Err   error
	Facts Facts

	// Content describes the message after a request that has changed it.
	Content Content
	// Made is the result of a service.
	Made Made
	// Attempted says that the mirror or the producer was called, whatever the result. OnlyResponded is that of ports.Ledger.
	Attempted, OnlyResponded bool
	// Producing says that the mirror has recorded the produce together with the reception.
	Producing bool
	// Ahead says that the reception was committed while earlier messages are unfinished.
	Ahead    bool
	Receipt  record.Receipt
	Response *component.Response
}

// Result is the kind of an Event.
type Result uint8

// The results.
const (
	OK Result = iota
	// Failed: the component or the store has returned an error.
	Failed
	// Refused: the mirror will never take the change.
	Refused
	// Repeat: the id is finished already, or under way as another message.
	Repeat
	// Halted: this node may not continue with the message, because it does not lead, the workflow stops, or the mirror has refused a change
	// that the message needs.
	Halted
	// DropOrdered: an operator wants the message gone.
	DropOrdered
	// Fenced: the receiver has seen a newer term.
	Fenced
	// NobodyWaits: the producer has a reply for a sender that is no longer connected.
	NobodyWaits
	// InDoubt: the produce of a group has failed, possibly because of another message. The receiver may have this one.
	InDoubt
)

func (e *Event) interrupted() bool { return e.Result == Halted || e.Result == DropOrdered }

// Facts are the circumstances at the time of an event.
type Facts struct {
	// Format is the newest format version that every node understands.
	Format ports.FormatVersion
	// Unmirrored says that the mirror keeps nothing.
	Unmirrored bool
	// Standby says that another node gets what the mirror commits.
	Standby bool
	// Continues says that a message which is left in the mirror now is continued, by the next master or the next start of its workflow.
	Continues bool
	// Idempotent says that the workflow's producer removes duplicates.
	Idempotent bool
	// Dropping says that an operator has ordered the message to be dropped.
	Dropping bool
	// Failing says that an operator has ordered the message into the failed-message store.
	Failing bool
	// SentElsewhere says that another node, or the cluster before a restore, may have produced the message.
	SentElsewhere bool
	// Response is the first one that a step has made and that has not been discarded, or nil.
	Response *component.Response
	// Blocked is not nil if an ordered workflow that stops has left an earlier message, which this one must not overtake.
	Blocked error
}

// Content is what the core knows of a payload.
type Content struct {
	// Sizes has the number of parts of each batch.
	Sizes []int
	// Format, Envelope and FirstAttempt, the metadata MetaFirstAttempt, are filled by Load only.
	Format       ports.FormatVersion
	FirstAttempt string
	Envelope     record.Envelope
	// Writes is filled by Load with what the notes of the message record.
	Writes ports.Writes
	// Earlier is filled by Load if the id went back to its source before.
	Earlier *record.Return
	// Exact says that the message has an id from its sender and is new here, or that an operator has edited it.
	Exact bool
	// Unreadable is filled by the Load of a record. It is the failure of content that its consumer could not read and that nobody has
	// corrected. ByReference says that the content has stayed in the source.
	Unreadable  error
	ByReference bool
	// OriginalLost says that a record does not contain the message as it was received.
	OriginalLost bool
	// UnfinishedParts are the parts that were split off the message of a record, and have not ended.
	UnfinishedParts []record.PartID
	// Skipped is that of the Bookmark.
	Skipped int
	// Names are those of the parts. Keep and the Load of a record fill them.
	Names []ports.PartName
	// ErrorKeys is filled by Keep. It says that the message has ports.MetaErrorStep, which extends its keys.
	ErrorKeys bool
}

// Made is what a service has made of a message. It is a draft until Keep.
type Made struct {
	Parts int
	Names []ports.PartName
	// Failed are the parts that the service has failed, in order.
	Failed []FailedPart
}

// Reason joins the failures of the parts.
func (m *Made) Reason() error {
	if len(m.Failed) == 1 {
		return m.Failed[0].Err
	}
	all := make([]error, len(m.Failed))
	for i, p := range m.Failed {
		all[i] = p.Err
	}
	return errors.Join(all...)
}

// HasMergedFailure reports whether a failed part is Merged.
func (m *Made) HasMergedFailure() bool {
	return slices.ContainsFunc(m.Failed, func(p FailedPart) bool { return p.Merged })
}

// FailedPart is a part that a service or a receiver has failed.
type FailedPart struct {
	// Number counts the parts through all batches, from 1.
	Number int
	// Index is Attempt.Before of the part for a service, and the index in its batch for a producer.
	Index int
	// Merged says that no single part could be retried in its place, so the message fails as a whole.
	Merged bool
	Err    error
}

// Failure is the failure of one step.
type Failure struct {
	Step string
	Err  error
	// Rewind says that the step may have left the payload in any state, so it has to be restored from the snapshot.
	Rewind bool
	// ByAgent says that an agent refused the message, or could not be asked. The step itself has not run.
	ByAgent bool
}

// Error names the step and the reason.
func (f *Failure) Error() string { return f.Step + ": " + f.Reason() }

// Unwrap returns Err.
func (f *Failure) Unwrap() error { return f.Err }

// Reason is like Text, but bounded, because an error can quote the whole message.
func (f *Failure) Reason() string { return f.withoutPath(redact.ErrorText(f.Err)) }

// Text returns the text of Err without the path of the failed step, for output that shows Step beside it.
func (f *Failure) Text() string { return f.withoutPath(fmt.Sprint(f.Err)) }

// withoutPath removes the step's path, ADAPTER/CHANNEL/WORKFLOW/STEP, with which components begin their errors.
func (f *Failure) withoutPath(text string) string {
	path, rest, found := strings.Cut(text, ": ")
	if found && strings.HasSuffix(path, "/"+f.Step) && strings.Count(path, "/") == 3 && path[0] != '/' && !strings.Contains(path, " ") {
		return rest
	}
	return text
}

// failureOf returns err if it is a Failure, and else makes it a failure of the step that leaves the payload undefined.
func failureOf(step string, err error) *Failure {
	if f, is := err.(*Failure); is { //nolint:errorlint // one that a component has wrapped belongs to another message
		return f
	}
	return &Failure{Step: step, Err: err, Rewind: true}
}
