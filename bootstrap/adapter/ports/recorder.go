package ports

import (
	"crypto/sha256"
	"encoding/binary"
	"time"
)

// MetaResentFrom is the metadata in which a copy from the history has the id of its original.
const MetaResentFrom = "resent-from"

// Recorder keeps the history of messages. No method of it or of its trails waits for a disk or a network, or fails.
type Recorder interface {
	// Open begins the trail of one period of work on a message. A trail that gets no more events needs no closing.
	Open(Subject) Trail
}

// Subject is the message that a trail is about.
type Subject struct {
	MessageID, Workflow, Term string
	// Received is when the message arrived; zero means now.
	Received time.Time
	// Parent is the message that this one was split off, and Original the one that it is a copy of. Both may be empty.
	Parent, Original string
	// InRun says that the message is likely to end within a moment.
	InRun bool
}

// Trail takes what happens to one message. It is safe for concurrent use.
type Trail interface {
	// Add records an event.
	Add(Event)
	// Describe records where the message came from, or business keys.
	Describe(Description)
	// Answer adds a receiver's answer to the step that has started.
	Answer(Answer)
	// Keep records the encoded message, which must not be changed afterwards.
	Keep(payload []byte)
	// KeepContent adds content to the step that has started.
	KeepContent(Content)
}

// Answer is what a receiver has answered for a part. All fields may be empty.
type Answer struct {
	Part PartName
	// Destination names the receiver of a producer. Text is short, such as a status or a file name.
	Destination, Text string
	// Reply is the body of a response, if Call.KeepsReplies is set. An Answer that has it has nothing else.
	Reply *Content
}

// PartResult is how a part has left its message: delivered, filtered, split off as the message MessageID, or merged into another part.
type PartResult struct {
	Answer
	Outcome         Outcome
	Step, MessageID string
	MergedInto      PartName
}

// Event is one entry of a trail. Step, Parts and Err have the meanings that proto/understudy/history/v1/history.proto documents.
type Event struct {
	Kind    EventKind
	Outcome Outcome
	Step    string
	Parts   int
	Err     error
	// Related is the id of another message, and Detail a text for operators.
	Related, Detail string
	// Members are the ids of the members that an EventMember stands for.
	Members []string
	// Fates counts the parts by the indexes of FateNames. It must not be changed afterwards.
	Fates []int32
	// Duplicate marks a produce that may repeat an earlier one. Rebuilt marks a reception that is known from the mirror or the store.
	Duplicate, Rebuilt bool
	// At is when the event happened; zero means now.
	At time.Time
}

// FateNames are the names of the values of flow.Fate.
func FateNames() []string {
	return []string{"received", "added", "produced", "filtered", "merged", "repeated", "on-error", "failed", "dropped", "returned"}
}

// EventKind is the kind of an Event. The values are stored.
type EventKind string

// The kinds of events.
const (
	EventReceived EventKind = "received"
	EventResumed  EventKind = "resumed"
	// EventStarted is followed by an EventService or an EventProduce, which replaces it.
	EventStarted EventKind = "started"
	EventService EventKind = "service"
	EventProduce EventKind = "produce"
	// EventRetried is a failed attempt that the step which has started repeats itself.
	EventRetried  EventKind = "retried"
	EventSplit    EventKind = "split"
	EventNote     EventKind = "note"
	EventOperator EventKind = "operator"
	EventEnd      EventKind = "end"
	// EventMember belongs to a message from a queue. The Related message has written one of its members.
	EventMember EventKind = "member"
)

// Outcome is how a period of work on a message has ended. The values are stored.
type Outcome string

// The outcomes.
const (
	OutcomeInFlight  Outcome = "in-flight"
	OutcomeDelivered Outcome = "delivered"
	// OutcomePartial: the message is done, but parts of it have failed and are separate messages.
	OutcomePartial  Outcome = "partial"
	OutcomeFiltered Outcome = "filtered"
	OutcomeFailed   Outcome = "failed"
	OutcomeOnError  Outcome = "on-error"
	OutcomeHeld     Outcome = "held"
	OutcomeDropped  Outcome = "dropped"
	OutcomeReturned Outcome = "returned"
	// OutcomeRefused: the id of the delivery belongs to a message with other content.
	OutcomeRefused Outcome = "refused"
	OutcomeRepeat  Outcome = "repeat"
)

// ExpectedAgain is the Detail of an OutcomeReturned whose message counts as unfinished. It is stored: the next master counts these messages.
const ExpectedAgain = "it is expected to come again"

// MaxExpected is how many such messages a master keeps track of. Beyond that, it counts them all as ended.
const MaxExpected = 10_000

// Description is what a message can be found by. All fields may be empty.
type Description struct {
	// File is the name of a file without its folder. Source is a path, a topic or a sender.
	File, Source string
	Keys         []Key
	// Uncertain marks keys of a message that was resumed after a service, which may have changed the fields that they name.
	Uncertain bool
	// Results connect the parts in Key.Parts with their outcomes. A Description that has them has nothing else.
	Results []PartResult
}

// Key is a business key with its distinct values. Omitted is set if the message has more values than the limit.
type Key struct {
	Name    string
	Values  []string
	Omitted bool
	// Parts is complete, or empty: if the parts have no names, or are too many.
	Parts []PartValue
}

// ErasureHash stands for a message id or a business key (NAME=VALUE) where only an erasure needs to recognise it. It is stored.
func ErasureHash(name string) uint64 {
	sum := sha256.Sum256([]byte(name))
	return binary.BigEndian.Uint64(sum[:])
}

// PartValue states that a part has the value with an index in Key.Values.
type PartValue struct {
	Part  PartName
	Value int
}

// Tracker reads what the history needs from the messages of one workflow. It is safe for concurrent use, and returns no secrets.
type Tracker interface {
	// Origin returns the File and the Source of a Description.
	Origin(batch Batch) (file, source string)
	// Keys evaluates the business keys whose bits are not set in found. It returns those that have a value, and found with their bits.
	Keys(batches []Batch, found uint64) ([]Key, uint64)
	// Excerpt returns the first parts of a message, and leaves the batches as they are. The caller has to hide their secrets.
	Excerpt(batches []Batch) Content
	// Hide removes the secrets of the adapter file from a text.
	Hide(text string) string
	// Redact is the slower and more thorough form of Hide, for content; see redact.Secrets.Redact.
	Redact(text string) string
}

// Orderer is the Tracker of a consumer with Spec.OrderBy.
type Orderer interface {
	// OrderValue returns a digest of the value that all parts of a message have. It is never 0. The error is a content error.
	OrderValue(batches []Batch) (Digest, error)
}
