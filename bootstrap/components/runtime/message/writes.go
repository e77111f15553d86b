package message

import (
	"encoding/json"

	"github.com/redpanda-data/benthos/v4/public/service"
)

// Writes describes how a component may change parsed content that it should only read. Benthos's own copies of a message share that
// content, but not every reader leaves it unchanged (v4.60.0).
type Writes uint8

const (
	// WritesAnywhere is true of jq, and is assumed of every unknown component.
	WritesAnywhere Writes = iota
	// WritesInside is the most that Bloblang does: its merge and assign change lists and objects inside of an object, never the
	// outermost object. They only append to a list, which copies a list that has no spare capacity.
	WritesInside
	// WritesNowhere is true of a component that changes nothing that it reads.
	WritesNowhere
)

// copied returns messages that such a component may work on without changing the old ones. Content is copied only if it has to be.
func copied(messages service.MessageBatch, w Writes) service.MessageBatch {
	out := make(service.MessageBatch, len(messages))
	for i, m := range messages {
		if w.reaches(m) {
			out[i] = m.DeepCopy()
		} else {
			out[i] = m.Copy()
		}
	}
	return out
}

// reaches reports whether the component may write to what a copy of the message shares with it.
func (w Writes) reaches(m *service.Message) bool {
	if w == WritesNowhere {
		return false
	}
	return m.HasStructured() && (w == WritesAnywhere || hasNested(m)) || hasStructuredMeta(m)
}

// hasNested reports whether the parsed content may have an inner value that such a component would change.
func hasNested(m *service.Message) bool {
	content, _ := m.AsStructured() // it has been parsed
	object, ok := content.(map[string]any)
	for _, value := range object {
		ok = ok && isFlat(value)
	}
	return !ok
}

func isFlat(value any) bool {
	switch value := value.(type) {
	case []any:
		return len(value) == cap(value)
	case nil, string, bool, json.Number, float64, int64, int, uint64:
		return true
	}
	return false
}

func hasStructuredMeta(m *service.Message) (found bool) {
	// The walk cannot fail, because the callback returns no error.
	_ = m.MetaWalkMut(func(_ string, value any) error {
		switch value.(type) {
		case map[string]any, []any:
			found = true
		}
		return nil
	})
	return found
}
