package message

import "github.com/redpanda-data/benthos/v4/public/service"

// manyParts is the size from which a batch saves memory rather than time. A map of metadata takes several times as much as a row of a file.
const manyParts = 1000

// setSharedMeta is SetMeta for a large batch. Neighbors with equal metadata, such as the rows of one file, share one map afterwards.
func (b *Batch) setSharedMeta(key, value string) {
	out := make(service.MessageBatch, len(b.messages)) // the old list may be that of a snapshot
	// model has the metadata of last, and the new value.
	var last, model *service.Message
	for i, m := range b.messages {
		if old, found := m.MetaGetMut(key); found && old == value {
			out[i] = m
			continue
		}
		if last == nil || !sameMeta(m, last) {
			last, model = m, m.Copy()
			model.MetaSetMut(key, value)
		}
		out[i] = withContentOf(model, m)
	}
	b.messages, b.sharesParsed = out, true
}

// withContentOf returns a part with the metadata of model, and everything else of m. A part can be given bytes or parsed content, not both.
// It gets the bytes if they say as much.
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
	// Neither function returns an error.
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
