package message

import (
	"fmt"
	"math"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// keptParts is how many parts MarshalUpTo keeps between its two passes. It converts the others twice: keeping all parts of a large split
// would double its memory.
const keptParts = 1024

// partRoom holds the encoded metadata of a usual part.
type partRoom [4 << 10]byte

var partRooms = sync.Pool{New: func() any { return new(partRoom) }}

// Marshal gives the payload of a message.
func (c Codec) Marshal(batches []ports.Batch, format ports.FormatVersion) ([]byte, error) {
	return c.MarshalUpTo(batches, format, math.MaxInt64, 0)
}

// MarshalUpTo implements ports.Codec. It measures the payload first, and then writes it into a buffer of that size.
func (Codec) MarshalUpTo(batches []ports.Batch, format ports.FormatVersion, limit int64, spare int) ([]byte, error) {
	type measured struct {
		*Batch
		size int
	}
	var (
		all   = make([]measured, 0, 1)
		kept  = make([]encodedPart, 0, 1)
		total int
		// room is for the first part, which is the only one of most messages.
		room = partRooms.Get().(*partRoom)
		free = room[:]
	)
	defer partRooms.Put(room)
	if format != 0 {
		total = protowire.SizeTag(fieldForms) + protowire.SizeVarint(uint64(format))
	}
	for _, batch := range batches {
		own, err := Own(batch)
		if err != nil {
			return nil, fmt.Errorf("marshal: %w", err)
		}
		if own.Parts() > keptParts && int64(total)+own.leastPayloadSize() > limit {
			return nil, ports.ErrPayloadTooLarge
		}
		size := 0
		for i, message := range own.messages {
			part, err := marshalPart(free, message, own.messages[:i], format)
			if err != nil {
				return nil, fmt.Errorf("marshal: %w", err)
			}
			free = nil
			if len(kept) < keptParts {
				kept = append(kept, part)
			}
			if size += protowire.SizeTag(fieldParts) + protowire.SizeBytes(part.size()); int64(total+size) > limit {
				return nil, ports.ErrPayloadTooLarge
			}
		}
		all = append(all, measured{own, size})
		total += protowire.SizeTag(fieldBatches) + protowire.SizeBytes(size)
	}
	if int64(total) > limit {
		return nil, ports.ErrPayloadTooLarge
	}

	payload := make([]byte, 0, total+spare)
	for _, batch := range all {
		payload = appendLength(payload, fieldBatches, batch.size)
		for i, message := range batch.messages {
			var part encodedPart
			var err error
			if len(kept) > 0 {
				part, kept = kept[0], kept[1:]
			} else if part, err = marshalPart(nil, message, batch.messages[:i], format); err != nil {
				return nil, fmt.Errorf("marshal: %w", err)
			}
			payload = append(appendBytes(appendLength(payload, fieldParts, part.size()), partContent, part.content), part.rest...)
		}
	}
	if format != 0 {
		payload = protowire.AppendVarint(protowire.AppendTag(payload, fieldForms, protowire.VarintType), uint64(format))
	}
	return payload, nil
}

// leastPayloadSize returns a lower bound for the size of the batch in a payload, without converting any part.
func (b *Batch) leastPayloadSize() (size int64) {
	add := func(key string, value any) error {
		text, _ := value.(string)
		size += int64(len(key) + len(text))
		return nil
	}
	for _, m := range b.messages {
		if m.HasBytes() {
			content, _ := m.AsBytes() // it has bytes
			size += int64(len(content))
		}
		_ = m.MetaWalkMut(add) // add returns no error
	}
	return size
}

// appendLength begins a length-delimited field.
func appendLength(payload []byte, field protowire.Number, length int) []byte {
	return protowire.AppendVarint(protowire.AppendTag(payload, field, protowire.BytesType), uint64(length))
}
