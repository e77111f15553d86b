package message

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/redpanda-data/benthos/v4/public/service"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// The numbers of the fields of understudy.mirror.v1.PayloadPart and PayloadMeta. Package proto would need three allocations for each
// metadata value of each snapshot.
const (
	partContent, partMeta, partFailed, partError, partTypes, partPlace, partPlaces, partName = 1, 2, 3, 4, 5, 6, 7, 10
	metaKey, metaKind, metaValue                                                             = 1, 2, 3
)

// encodedPart is a PayloadPart: its content, which is not copied, and its other fields in wire format.
type encodedPart struct{ content, rest []byte }

func (p encodedPart) size() int { return sizeOfBytes(len(p.content)) + len(p.rest) }

// marshalPart puts encodedPart.rest into buffer if it fits.
func marshalPart(buffer []byte, message *service.Message, previous service.MessageBatch, format ports.FormatVersion) (encodedPart, error) {
	content, err := message.AsBytes()
	if err == nil && len(content) == 0 && message.HasStructured() { // Benthos returns no bytes for a value that JSON cannot hold
		value, _ := message.AsStructured()
		err = CheckValue(value)
	}
	if err != nil {
		return encodedPart{}, fmt.Errorf("content: %w", err)
	}
	rest, typedMetadata, err := marshalMetadata(buffer, message)
	if err != nil {
		return encodedPart{}, fmt.Errorf("metadata: %w", err)
	}
	if failure := message.GetError(); failure != nil {
		rest = appendBytes(appendNumber(rest, partFailed, 1), partError, storedError(failure))
	}
	// Versions before FormatParts write a JSON text anew when they read the types of metadata.
	rest = appendBytes(rest, partTypes, typesOf(message, previous, typedMetadata && format >= component.FormatParts))
	if at, ok := message.Context().Value(placeKey{}).(place); ok {
		rest = appendNumber(appendNumber(rest, partPlace, uint32(at.index+1)), partPlaces, uint32(at.total))
	}
	if name := NameOf(message); name != 0 {
		rest = protowire.AppendFixed64(protowire.AppendTag(rest, partName, protowire.Fixed64Type), uint64(name))
	}
	return encodedPart{content, rest}, nil
}

// encodedMeta is a PayloadMeta.
type encodedMeta struct {
	key, value string
	kind       mirrorv1.PayloadMetaKind
}

func (m *encodedMeta) size() int { return sizeOfBytes(len(m.key)) + 2 + sizeOfBytes(len(m.value)) } // the kind and its tag are a byte each

// marshalMetadata returns the metadata in the order of its keys, in buffer if it fits. typed is set if any value has bytes or a time.
func marshalMetadata(buffer []byte, message *service.Message) (data []byte, typed bool, err error) {
	list := metaLists.Get().(*[]encodedMeta)
	all, size := (*list)[:0], 0
	defer func() {
		clear(all)
		*list = all
		metaLists.Put(list)
	}()
	err = message.MetaWalkMut(func(key string, value any) error {
		if err := CheckContainer(value); err != nil {
			return err
		}
		typed = typed || hasTypedValue(value)
		meta := marshalMeta(message, key, value)
		size += sizeOfBytes(meta.size())
		all = append(all, meta)
		return nil
	})
	order := make([]int, 0, 32) // indexes are cheaper to move
	for i := range all {
		order = append(order, i)
	}
	slices.SortFunc(order, func(a, b int) int { return strings.Compare(all[a].key, all[b].key) })
	data = slices.Grow(buffer[:0], size)
	for _, i := range order {
		meta := &all[i]
		data = appendBytes(appendLength(data, partMeta, meta.size()), metaKey, meta.key)
		data = appendBytes(appendNumber(data, metaKind, uint32(meta.kind)), metaValue, meta.value)
	}
	return data, typed, err
}

// metaLists has the scratch space of marshalMetadata, which is larger than a small message.
var metaLists = sync.Pool{New: func() any { return new([]encodedMeta) }}

// marshalMeta writes a NaN or an infinity as text.
func marshalMeta(message *service.Message, key string, value any) encodedMeta {
	switch value := value.(type) {
	case string:
		return encodedMeta{key, value, mirrorv1.PayloadMetaKind_PAYLOAD_META_KIND_TEXT}
	case []byte:
		return encodedMeta{key, string(value), mirrorv1.PayloadMetaKind_PAYLOAD_META_KIND_BYTES}
	case int64:
		return encodedMeta{key, strconv.FormatInt(value, 10), mirrorv1.PayloadMetaKind_PAYLOAD_META_KIND_JSON}
	}
	if data, err := json.Marshal(value); err == nil {
		return encodedMeta{key, string(data), mirrorv1.PayloadMetaKind_PAYLOAD_META_KIND_JSON}
	}
	text, _ := message.MetaGet(key)
	return encodedMeta{key, text, mirrorv1.PayloadMetaKind_PAYLOAD_META_KIND_TEXT}
}

// appendBytes appends a field unless it is empty.
func appendBytes[T string | []byte](data []byte, field protowire.Number, value T) []byte {
	if len(value) == 0 {
		return data
	}
	return append(appendLength(data, field, len(value)), value...)
}

// sizeOfBytes returns how much appendBytes appends for a field with a number below 16.
func sizeOfBytes(length int) int {
	if length == 0 {
		return 0
	}
	return 1 + protowire.SizeBytes(length)
}

// appendNumber appends a field unless it is 0.
func appendNumber(data []byte, field protowire.Number, value uint32) []byte {
	if value == 0 {
		return data
	}
	return protowire.AppendVarint(protowire.AppendTag(data, field, protowire.VarintType), uint64(value))
}
