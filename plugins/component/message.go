package component

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"time"
)

// Message is one part of a message. Most messages have one part; a service that splits a file into lines makes several.
//
// Values in Metadata and Evaluated are nil, string, []byte, bool, a Go integer or float, json.Number, time.Time, or []any and
// map[string]any of these.
type Message struct {
	// Content may be shared with other messages: replace the slice, but never write to it.
	Content []byte
	// Stream replaces Content in the only part of a message, between a consumer and a producer with Traits.Streams.
	Stream *Stream
	// Metadata is not nil in a part that comes from the node. A service may change the map, but not the lists and objects in it. The
	// parts that a producer gets may share one map.
	Metadata map[string]any

	// The node sets the following fields for services and producers.

	// ID is the id of the message that this part belongs to.
	ID string
	// Key identifies this part at this step. It is the same for every attempt on every node, so receivers can remove duplicates by it.
	// Different writes have different keys. Do not parse it.
	Key string
	// Index counts from 0 among the Total parts of the message. For a producer, both stay the same when other parts have been
	// delivered and are left out. For a service, Total does not include the parts of later calls.
	Index, Total int
	// Term is the term of the master that sends the part. It is zero on a node without an election.
	Term Term
	// PossibleDuplicate is set if an earlier attempt may have reached the receiver.
	PossibleDuplicate bool
	// Trace is for the receiver, in place of any such headers in the metadata. A consumer that does not turn headers into metadata may set
	// it on the first part.
	Trace TraceContext
	// Evaluated has the results of the options of type [TypeTemplate] and [TypeExpressions], by option name. The name of a nested
	// option is its path, joined with dots. See [Message.Text] and [Message.Values].
	Evaluated map[string]Evaluation
	// Origin is the index, in the argument of Process, of the part that this one is or was derived from. Do not change it.
	Origin int
	// Receipt is set for a producer with Spec.HasMembers, which may change what it points to.
	Receipt *Receipt

	// A service may set the following fields.

	// Field, if not empty, says that Content is a JSON value to be stored under this name in the JSON object that the original part
	// contains.
	Field string
	// Err fails this part.
	Err error

	// Answer may be set by a producer before Produce returns. It is what the receiver answered for this part, such as a status, a file
	// name or an offset, and appears in the history of the message. Keep it short, and free of content and credentials.
	Answer string
}

// Evaluation is the result of an option's template or expressions for one part.
type Evaluation struct {
	// Values has one string for a template, and one value for each expression.
	Values []any
	// Err is a content failure.
	Err error
}

// NewMessage returns a part with this content and empty metadata.
func NewMessage(content []byte) *Message {
	return &Message{Content: content, Metadata: map[string]any{}}
}

// Derive returns a new part with this content and a copy of the metadata of m.
func (m *Message) Derive(content []byte) *Message {
	derived := *m
	derived.Content, derived.Metadata = content, maps.Clone(m.Metadata)
	return &derived
}

// Meta returns a metadata value as text, or "" if there is none. Lists and objects are returned as JSON.
func (m *Message) Meta(key string) string {
	value, found := m.Metadata[key]
	if !found {
		return ""
	}
	switch value := value.(type) {
	case string:
		return value
	case []byte:
		return string(value)
	case float64:
		return strconv.FormatFloat(value, 'g', -1, 64)
	case time.Time:
		return value.Format(time.RFC3339Nano)
	}
	text, err := json.Marshal(value)
	if err != nil {
		return fmt.Sprint(value)
	}
	return string(text)
}

// Text returns the result of a template option for this part, or "" if the option is not set.
func (m *Message) Text(option string) (string, error) {
	values, err := m.Values(option)
	if len(values) == 0 {
		return "", err
	}
	text, _ := values[0].(string)
	return text, err
}

// Values returns the results of an option with expressions for this part.
func (m *Message) Values(option string) ([]any, error) {
	result := m.Evaluated[option]
	return result.Values, result.Err
}

// Term identifies one period in which one node is the master. Later terms are greater.
type Term struct {
	Number uint64
	Node   string
}

// ParseTerm is the inverse of [Term.String].
func ParseTerm(text string) (Term, error) {
	if text == "" {
		return Term{}, nil
	}
	number, node, _ := strings.Cut(text, ":")
	n, err := strconv.ParseUint(number, 10, 64)
	if err != nil || node == "" {
		return Term{}, fmt.Errorf("term is %q: want number:node, or nothing on a node without an election", text)
	}
	return Term{Number: n, Node: node}, nil
}

// String returns number:node, or "" for the zero term.
func (t Term) String() string {
	if t.IsZero() {
		return ""
	}
	return strconv.FormatUint(t.Number, 10) + ":" + t.Node
}

// IsZero reports whether t is no term.
func (t Term) IsZero() bool { return t == Term{} }

// Compare returns a negative number if t is older than other, 0 if they are equal, and else a positive number.
func (t Term) Compare(other Term) int {
	return cmp.Or(cmp.Compare(t.Number, other.Number), strings.Compare(t.Node, other.Node))
}

// Less reports whether t is older than other.
func (t Term) Less(other Term) bool { return t.Compare(other) < 0 }
