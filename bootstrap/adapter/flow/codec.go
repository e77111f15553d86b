package flow

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/redact"
)

// This file maps the past of a message to the flags and texts of its entry and its folder, which released versions read and write.

// The reason of an entry that is held because its message has failed is "failed: STEP: TEXT", followed by a line "attempt N" if it has
// failed more than once. Older nodes show that line as a part of the text.
const (
	FailedPrefix = "failed: "
	attemptsLine = "\nattempt "
	// inDoubtNotice ends the text of a failure or a hold in the state ports.Expirable. Operators read it, and older versions pass it on.
	inDoubtNotice = "; a receiver may have the message, and may not recognise it after an edit"
	// maxReason bounds a reason; the mirror has a higher limit.
	maxReason = 4096
)

// failedReason is what the reason of a held entry says about a failed message.
type failedReason struct {
	Step, Text string
	Attempts   int
}

// String returns the reason for the mirror.
func (f failedReason) String() string {
	reason := FailedPrefix + f.Step + ": " + f.Text
	if len(reason) > maxReason {
		reason = reason[:maxReason]
	}
	if f.Attempts > 1 {
		reason += attemptsLine + strconv.Itoa(f.Attempts)
	}
	return strings.ToValidUTF8(reason, "?")
}

// parseReason is the inverse of failedReason.String. ok is false for an entry that is held for another reason.
func parseReason(reason string) (f failedReason, ok bool) {
	rest, failed := strings.CutPrefix(reason, FailedPrefix)
	f.Step, f.Text, ok = strings.Cut(rest, ": ")
	f.Attempts = 1
	if i := strings.LastIndex(f.Text, attemptsLine); i >= 0 {
		if n, err := strconv.Atoi(f.Text[i+len(attemptsLine):]); err == nil && n > 1 {
			f.Text, f.Attempts = f.Text[:i], n
		}
	}
	return f, ok && failed
}

// HasFailed reports whether the record is that of a failed message.
func (r *Record) HasFailed() bool {
	_, failed := parseReason(r.Reason)
	return failed && r.State == cluster.EntryHeld
}

// RecordOf returns a message of the store as the mirror would hold it.
func RecordOf(f *ports.Failed) Record {
	return Record{Entry: ports.Entry{Entry: cluster.Entry{
		MessageID: f.MessageID, WorkflowID: f.Workflow, State: cluster.EntryHeld, Step: f.Step, Payload: f.Payload, Received: f.Received,
		Changed: f.Failed, PossibleDuplicate: f.PossibleDuplicate, Reason: failedReason{f.ErrorStep, f.Error, f.Attempts}.String(), Receipt: f.Receipt,
	}}}
}

// Failed returns a record as the store would have it. It is the inverse of RecordOf.
func (r *Record) Failed() ports.Failed {
	f := ports.Failed{
		MessageID: r.MessageID, Workflow: r.WorkflowID, Step: r.Step, Error: r.Reason, Received: r.Received, Failed: cmp.Or(r.Changed, r.Received),
		PossibleDuplicate: r.PossibleDuplicate, Payload: r.Payload, Bytes: int64(len(r.Payload)), Receipt: r.Receipt,
	}
	if reason, failed := parseReason(r.Reason); failed {
		f.ErrorStep, f.Error, f.Attempts = reason.Step, reason.Text, reason.Attempts
	}
	if r.Correction != 0 {
		f.SetEdited(r.Correction)
	}
	return f
}

// Describe returns the reason of a held entry as operators see it, and whether its message has failed.
func Describe(reason string) (text string, failed bool) {
	if f, failed := parseReason(reason); failed {
		return f.Step + ": " + f.Text, true
	}
	return reason, false
}

// Cause returns the error of a failed message without what it says about the writes.
func Cause(f *ports.Failed) string { return strings.TrimSuffix(f.Error, inDoubtNotice) }

func decodeWrites(flag bool, text string) (w ports.Writes) {
	if w.Unanswered = strings.Contains(text, inDoubtNotice); flag {
		w.Whole = ports.MaybeSent
	} else if w.Unanswered {
		w.Whole = ports.Expirable
	}
	return w
}

// encodeState adds a state to a flag and a text. Those below ports.Expirable are not recorded; see resumeDoubt.
func encodeState(s ports.WriteState, flag *bool, text *string) {
	switch {
	case s < ports.Expirable:
	case s > ports.Expirable, *text == "":
		*flag = true
	case !strings.Contains(*text, inDoubtNotice):
		*text = redact.Shorten(*text+inDoubtNotice, redact.MaxError)
	}
}

// EntryWrites returns what an entry records of the table.
func EntryWrites(e *cluster.Entry) ports.Writes {
	return decodeWrites(e.PossibleDuplicate || e.State == cluster.EntryProducing, e.Reason)
}

// StoredWrites returns what a folder records of the table.
func StoredWrites(f *ports.Failed) ports.Writes { return decodeWrites(f.PossibleDuplicate, f.Error) }

// RaiseStored raises the state of a failed message to at least s.
func RaiseStored(f *ports.Failed, s ports.WriteState) { encodeState(s, &f.PossibleDuplicate, &f.Error) }

// Writes returns the table of the message.
func (r *Record) Writes() ports.Writes {
	w := r.writes.Merge(EntryWrites(&r.Entry.Entry))
	if !r.complete {
		w.Services = ports.AllServices
	}
	return w
}

// Merge adds another table of the message to the record, and to its entry in a form that survives a change of its state.
func (r *Record) Merge(w ports.Writes) {
	r.writes = r.writes.Merge(w)
	if f, failed := parseReason(r.Reason); failed {
		encodeState(w.Whole, &r.PossibleDuplicate, &f.Text)
		r.Reason = f.String()
	} else {
		encodeState(w.Whole, &r.PossibleDuplicate, &r.Reason)
	}
}

// CountAttempt adds an attempt to the record of a failed message.
func (r *Record) CountAttempt() {
	reason, _ := parseReason(r.Reason)
	reason.Attempts++
	r.Reason = reason.String()
}

// Mark is the id of a mark that belongs to a message. Key is that of a note.
type Mark struct{ Prefix, MessageID, Key string }

// NoteMark returns the id of the mark that holds a note.
func NoteMark(id, key string) string { return ports.NotePrefix + strconv.Quote(id) + key }

// ParseMark returns the zero value for the id of a message, or of a mark that belongs to none.
func ParseMark(id string) Mark {
	if rest, is := strings.CutPrefix(id, ports.NotePrefix); is {
		quoted, _ := strconv.QuotedPrefix(rest) // NoteMark has written it
		id, _ = strconv.Unquote(quoted)
		return Mark{Prefix: ports.NotePrefix, MessageID: id, Key: rest[len(quoted):]}
	}
	for _, prefix := range []string{ports.TrialPrefix, ports.CorrectionPrefix, ports.SplitPrefix} {
		if rest, is := strings.CutPrefix(id, prefix); is {
			return Mark{Prefix: prefix, MessageID: rest}
		}
	}
	return Mark{}
}
