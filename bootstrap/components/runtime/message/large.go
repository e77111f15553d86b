package message

import (
	"slices"

	"github.com/redpanda-data/benthos/v4/public/service"
)

// manyParts is the size from which a batch saves memory rather than time. A map of metadata takes several times as much as a row of a file.
const manyParts = 1000

// setSharedMeta is SetMeta for a large batch. Neighbors with equal metadata, such as the rows of one file, share one map afterwards.
func (b *Batch) setSharedMeta(key, value string) {
	// The old list may be that of a snapshot. If it is not, each old part can be collected as soon as it is replaced.
	b.messages, b.sharesParsed = slices.Clone(b.messages), true
	// model has the metadata of last, and the new value.
	var last, model *service.Message
	for i, m := range b.messages {
		if old, found := m.MetaGetMut(key); found && old == value {
			continue
		}
		if last == nil || !sameMeta(m, last) {
			last, model = m, m.Copy()
			model.MetaSetMut(key, value)
		}
		b.messages[i] = withContentOf(model, m)
	}
}

// shareMeta lets a new part of a large batch share its metadata with the one before, if that is equal.
func shareMeta(messages service.MessageBatch, i int) {
	if i >= manyParts && sameMeta(messages[i], messages[i-1]) {
		model := messages[i-1]
		messages[i-1] = model.Copy() // Benthos copies the metadata when a copy is changed, but not when its original is
		messages[i] = withContentOf(model, messages[i])
	}
}

// Compact drops a part's parsed content if its bytes hold the same information.
func Compact(m *service.Message) {
	if !m.HasStructured() {
		return
	}
	if parsed, _ := m.AsStructured(); !hasTypedValue(parsed) {
		content, _ := m.AsBytes() // Benthos never returns an error
		m.SetBytes(content)
	}
}

// withContentOf returns a part with the metadata of model, and everything else of m. A part can be given bytes or parsed content, not both.
// It gets the bytes if they hold the same information.
//
//nolint:contextcheck,nolintlint // a part has its own context; the finding would appear at each caller
func withContentOf(model, m *service.Message) *service.Message {
	out := model.Copy()
	var parsed any
	if m.HasStructured() {
		parsed, _ = m.AsStructured()
	}
	if parsed != nil && (!m.HasBytes() || hasTypedValue(parsed)) {
		out.SetStructured(parsed)
	} else {
		content, _ := m.AsBytes() // it has bytes, or is empty
		out.SetBytes(content)
	}
	out.SetError(m.GetError())
	return out.WithContext(m.Context())
}

// sameMeta reports whether two parts have the same metadata, and only strings and numbers in it.
func sameMeta(a, b *service.Message) bool {
	same, difference := true, 0
	// Neither walk can fail, because their callbacks return no error.
	_ = a.MetaWalkMut(func(key string, value any) error {
		switch other, _ := b.MetaGetMut(key); value.(type) {
		case string, int, int64, float64, bool:
			same = same && value == other
		default:
			same = false
		}
		difference++
		return nil
	})
	_ = b.MetaWalkMut(func(string, any) error {
		difference--
		return nil
	})
	return same && difference == 0
}
