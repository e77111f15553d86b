package record

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// Memo is the parsed id of a memo that belongs to a message. Key is set for a note.
type Memo struct{ Prefix, MessageID, Key string }

// NoteMemo returns the id of the memo that holds a note.
func NoteMemo(id, key string) string { return cluster.NoteMemo(id, key) }

// ParseMemo returns the zero value for the id of a message, or of a memo that belongs to none.
func ParseMemo(id string) Memo {
	if rest, is := strings.CutPrefix(id, ports.NotePrefix); is {
		quoted, _ := strconv.QuotedPrefix(rest) // NoteMemo has written it
		id, _ = strconv.Unquote(quoted)
		return Memo{Prefix: ports.NotePrefix, MessageID: id, Key: rest[len(quoted):]}
	}
	for _, prefix := range []string{ports.TrialPrefix, ports.CorrectionPrefix, ports.SplitPrefix} {
		if rest, is := strings.CutPrefix(id, prefix); is {
			return Memo{Prefix: prefix, MessageID: rest}
		}
	}
	return Memo{}
}

// FailedStep names the step that has failed a part. The id of a part has only the number of that step, which belongs to another step once
// a service has been added or removed. The zero value means that the step is not known.
type FailedStep struct {
	ID string
	// OrEarlier is set if the part may have been split off at an earlier step, and has failed at this one since.
	OrEarlier bool
	// Part is the PartKey that the part had in its parent, or 0.
	Part ports.Digest
}

// FailedStepOf reads the failed step from the reason of a part's entry. parent may be nil. If the part has finished the same service as
// its parent, it has not moved since the split, so the reason names exactly the step of the split.
func FailedStepOf(part, parent *ports.Entry) FailedStep {
	if f, failed := ParseFailure(part.Reason); failed {
		return FailedStep{ID: f.Step, OrEarlier: parent == nil || parent.Step != part.Step}
	}
	return FailedStep{}
}

const orEarlier = " or earlier"

// SplitMemo returns the change that creates the memo of a split-off part which ends before its parent.
func SplitMemo(id string, by FailedStep) cluster.Op {
	text := by.ID
	if by.OrEarlier {
		text += orEarlier
	}
	if by.Part != 0 {
		text += "\n" + by.Part.String()
	}
	return ports.NewMemo(ports.SplitPrefix+id, text)
}

// ParseFailedStep reads the text of a SplitMemo.
func ParseFailedStep(text string) FailedStep {
	text, key, _ := strings.Cut(text, "\n")
	part, _ := strconv.ParseUint(key, 16, 64) // 0 without one
	id, vague := strings.CutSuffix(text, orEarlier)
	return FailedStep{ID: id, OrEarlier: vague, Part: ports.Digest(part)}
}

// Correction is an operator's edit as a memo in the mirror: one line of JSON, then the payload. The memo takes the place of the message's
// entry, until a service has recorded its result of the corrected message.
type Correction struct {
	// Edited identifies the edit by its time, in Unix nanoseconds.
	Edited int64 `json:"edited"`
	// Step is the last service that Payload has passed.
	Step    string `json:"step"`
	Payload []byte `json:"-"`
}

// String returns the text of the memo.
func (c Correction) String() string {
	header, _ := json.Marshal(c) // it has a number and a text
	return string(header) + "\n" + string(c.Payload)
}

// ParseCorrection is the inverse of Correction.String.
func ParseCorrection(memo []byte) (Correction, error) {
	header, payload, _ := bytes.Cut(memo, []byte("\n"))
	c := Correction{Payload: payload}
	err := json.Unmarshal(header, &c)
	return c, err
}

// InsertionMemo returns the memo that is in the mirror while a message from the failed-message store is written to it. That takes several
// changes, and without the last one the entry looks like that of a message to replay. The memo is that of a trial, with the reason of the
// failure as its text, so a master of an earlier version holds the message.
func InsertionMemo(failed *ports.Entry) ports.Entry {
	return ports.Entry{Entry: cluster.Entry{MessageID: ports.TrialPrefix + failed.MessageID, State: cluster.EntryReceived, Payload: []byte(failed.Reason)}}
}

// IsHalfInserted reports whether a crash has interrupted the insertion of an entry. memo is the text of its trial memo, if it has one. Such
// an entry may lack its step, and has to be released: the store that it came from still has the message.
func IsHalfInserted(e *ports.Entry, memo string) bool {
	_, inserting := ParseFailure(memo)
	return inserting && e.State != cluster.EntryHeld && !e.FinishedElsewhere
}
