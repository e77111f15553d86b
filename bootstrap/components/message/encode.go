package message

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/redpanda-data/benthos/v4/public/service"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// The field numbers of understudy.mirror.v1.Payload and its nested messages. A message is encoded after each service, so this is done
// by hand: one allocation for the bytes, none for the tree that protobuf's own encoder needs. A test compares the bytes of both
// encoders.
const (
	fieldBatches = 1 // Payload
	fieldForms   = 2
	fieldParts   = 1 // PayloadBatch

	fieldContent = 1 // PayloadPart
	fieldMeta    = 2
	fieldFailed  = 3
	fieldError   = 4
	fieldTypes   = 5
	fieldPlace   = 6
	fieldPlaces  = 7

	fieldKey   = 1 // PayloadMeta
	fieldKind  = 2
	fieldValue = 3
)

// encoder collects the values and their sizes before it writes. Its slices are reused.
type encoder struct {
	batches []encodedBatch
	parts   []encodedPart
	metas   []encodedMeta
}

type encodedBatch struct{ parts, size int }

type encodedPart struct {
	content     []byte
	failed      bool
	failure     string
	types       []byte
	place       place
	metas, size int
}

// encodedMeta has its value in one of text and data.
type encodedMeta struct {
	key, text string
	data      []byte
	kind      mirrorv1.PayloadMetaKind
	size      int
}

var encoders = sync.Pool{New: func() any { return new(encoder) }}

// release drops the references to the message, and returns the encoder to the pool.
func (e *encoder) release() {
	clear(e.parts)
	clear(e.metas)
	e.batches, e.parts, e.metas = e.batches[:0], e.parts[:0], e.metas[:0]
	encoders.Put(e)
}

func (e *encoder) encode(batches []adapter.Batch, forms adapter.Forms) ([]byte, error) {
	size := 0
	if forms > 0 {
		size = protowire.SizeTag(fieldForms) + protowire.SizeVarint(uint64(forms))
	}
	for _, batch := range batches {
		own, err := Own(batch)
		if err != nil {
			return nil, err
		}
		b := encodedBatch{parts: len(own.messages)}
		for _, message := range own.messages {
			part, err := e.part(message, forms)
			if err != nil {
				return nil, err
			}
			b.size += sizeOfBytes(fieldParts, part)
		}
		e.batches = append(e.batches, b)
		size += sizeOfBytes(fieldBatches, b.size)
	}
	out := e.write(make([]byte, 0, size))
	if forms > 0 {
		out = protowire.AppendVarint(protowire.AppendTag(out, fieldForms, protowire.VarintType), uint64(forms))
	}
	return out, nil
}

// part gathers a part, and returns its size.
func (e *encoder) part(message *service.Message, forms adapter.Forms) (int, error) {
	content, err := message.AsBytes()
	if err != nil {
		return 0, fmt.Errorf("content: %w", err)
	}
	p := encodedPart{content: content, types: typesOf(message, forms)}
	p.size = sizeOfOptional(fieldContent, len(content)) + sizeOfOptional(fieldTypes, len(p.types))
	if failure := message.GetError(); failure != nil {
		p.failed, p.failure = true, failure.Error()
		p.size += protowire.SizeTag(fieldFailed) + 1 + sizeOfOptional(fieldError, len(p.failure))
	}
	if at, ok := message.Context().Value(placeKey{}).(place); ok {
		p.place = at
		p.size += protowire.SizeTag(fieldPlace) + protowire.SizeVarint(uint64(at.index+1)) +
			protowire.SizeTag(fieldPlaces) + protowire.SizeVarint(uint64(at.total))
	}
	first := len(e.metas)
	err = message.MetaWalkMut(func(key string, value any) error {
		m := encodedMeta{key: key}
		if !m.set(value) {
			m.kind = mirrorv1.PayloadMetaKind_PAYLOAD_META_KIND_TEXT
			m.text, _ = message.MetaGet(key)
		}
		m.size = sizeOfOptional(fieldKey, len(key)) + protowire.SizeTag(fieldKind) + 1 + sizeOfOptional(fieldValue, len(m.text)+len(m.data))
		e.metas = append(e.metas, m)
		p.size += sizeOfBytes(fieldMeta, m.size)
		return nil
	})
	if err != nil {
		return 0, fmt.Errorf("metadata: %w", err)
	}
	metas := e.metas[first:]
	p.metas = len(metas)
	slices.SortFunc(metas, func(a, b encodedMeta) int { return strings.Compare(a.key, b.key) })
	e.parts = append(e.parts, p)
	return p.size, nil
}

// set returns false for a value that JSON cannot hold, say NaN.
func (m *encodedMeta) set(value any) bool {
	switch value := value.(type) {
	case string:
		m.kind, m.text = mirrorv1.PayloadMetaKind_PAYLOAD_META_KIND_TEXT, value
		return true
	case []byte:
		m.kind, m.data = mirrorv1.PayloadMetaKind_PAYLOAD_META_KIND_BYTES, value
		return true
	}
	data, err := json.Marshal(value)
	m.kind, m.data = mirrorv1.PayloadMetaKind_PAYLOAD_META_KIND_JSON, data
	return err == nil
}

// write appends what has been gathered.
func (e *encoder) write(out []byte) []byte {
	parts, metas := e.parts, e.metas
	for _, b := range e.batches {
		out = appendHeader(out, fieldBatches, b.size)
		for i := range parts[:b.parts] {
			p := &parts[i]
			out = appendHeader(out, fieldParts, p.size)
			out = p.write(out, metas[:p.metas])
			metas = metas[p.metas:]
		}
		parts = parts[b.parts:]
	}
	return out
}

func (p *encodedPart) write(out []byte, metas []encodedMeta) []byte {
	if len(p.content) > 0 {
		out = append(appendHeader(out, fieldContent, len(p.content)), p.content...)
	}
	for i := range metas {
		out = appendHeader(out, fieldMeta, metas[i].size)
		out = metas[i].write(out)
	}
	if p.failed {
		out = append(protowire.AppendTag(out, fieldFailed, protowire.VarintType), 1)
	}
	if p.failure != "" {
		out = append(appendHeader(out, fieldError, len(p.failure)), p.failure...)
	}
	if len(p.types) > 0 {
		out = append(appendHeader(out, fieldTypes, len(p.types)), p.types...)
	}
	if p.place.total > 0 {
		out = protowire.AppendVarint(protowire.AppendTag(out, fieldPlace, protowire.VarintType), uint64(p.place.index+1))
		out = protowire.AppendVarint(protowire.AppendTag(out, fieldPlaces, protowire.VarintType), uint64(p.place.total))
	}
	return out
}

func (m *encodedMeta) write(out []byte) []byte {
	if m.key != "" {
		out = append(appendHeader(out, fieldKey, len(m.key)), m.key...)
	}
	out = append(protowire.AppendTag(out, fieldKind, protowire.VarintType), byte(m.kind))
	if n := len(m.text) + len(m.data); n > 0 {
		out = append(append(appendHeader(out, fieldValue, n), m.text...), m.data...)
	}
	return out
}

func appendHeader(out []byte, field protowire.Number, size int) []byte {
	return protowire.AppendVarint(protowire.AppendTag(out, field, protowire.BytesType), uint64(size))
}

// sizeOfBytes returns the size of a field with n bytes. sizeOfOptional does the same for a field that is left out when it is empty.
func sizeOfBytes(field protowire.Number, n int) int {
	return protowire.SizeTag(field) + protowire.SizeBytes(n)
}

func sizeOfOptional(field protowire.Number, n int) int {
	if n == 0 {
		return 0
	}
	return sizeOfBytes(field, n)
}
