package loggroup

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/klauspost/compress/s2"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/cluster/logentry"
	"github.com/understudy-ha/understudy/internal/clusterproto"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// These limits bound the memory that a damaged group can claim. Real groups have a few MiB.
const (
	maxRowBytes   = 64 << 20
	maxOperations = 1 << 20
)

var errMalformed = errors.New("a group of log entries is malformed")

// Expand decodes a group whose first operation has the given position, and takes ownership of packed. The operations lack the ids and
// excerpts that were left out until the ledger applies them.
func Expand(packed *mirrorv1.Group, first cluster.Position) (*Group, error) {
	size, err := s2.DecodedLen(packed.GetRows())
	if err != nil || size > maxRowBytes || packed.GetCount() == 0 || int64(packed.GetCount()) > int64(min(size, maxOperations)) {
		return nil, fmt.Errorf("%w: it declares %d operations in %d bytes", errMalformed, packed.GetCount(), size)
	}
	s, _ := scratches.Get().(*scratch)
	defer scratches.Put(s)
	rows, err := s2.Decode(s.rows[:cap(s.rows)], packed.GetRows())
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errMalformed, err)
	}
	s.rows = rows
	r := reader{headers: packed.GetHeaders(), rows: rows, large: packed.GetLargePieces()}
	entries := make([]logentry.Entry, packed.GetCount())
	for i := range entries {
		entries[i].Position = cluster.Position{Term: first.Term, Index: first.Index + uint64(i)}
		r.row(&entries[i])
		if r.failed {
			return nil, fmt.Errorf("%w at position %v", errMalformed, entries[i].Position)
		}
	}
	if len(r.rows) > 0 || len(r.large) > 0 {
		return nil, fmt.Errorf("%w: data follows its last operation", errMalformed)
	}
	group := Of(entries...)
	group.packed.Store(packed)
	return group, nil
}

// reader consumes the rows of a group. A method that fails sets failed, and returns a zero value.
type reader struct {
	headers []*mirrorv1.Op
	rows    []byte
	large   [][]byte
	// reception is the last one that a row has named, and omitted the size of all excerpts so far.
	reception uint64
	omitted   int
	failed    bool
}

func (r *reader) row(e *logentry.Entry) {
	header := r.number()
	if header >= len(r.headers) {
		r.failed = true
		return
	}
	e.Op = clusterproto.ToOp(r.headers[header])
	e.Op.MessageID = string(r.bytes(r.number()))
	if e.Op.MessageID == "" && e.Op.Kind != cluster.OpTermBegun {
		r.reception += uint64(protowire.DecodeZigZag(r.varint()))
		e.Reception = r.reception
	}
	e.Op.Receipt = string(r.bytes(r.number()))
	if e.Op.Payload == nil {
		return
	}
	length := r.number()
	if length == 0 {
		e.Op.Payload = r.piece()
		if len(e.Op.Payload) <= maxInline { // it is part of the rows, which are reused
			e.Op.Payload = append([]byte{}, e.Op.Payload...)
		}
		return
	}
	from, checksum := r.number(), r.checksum()
	before, after := r.piece(), r.piece()
	r.omitted += length
	if r.omitted > maxRowBytes {
		r.failed = true
		return
	}
	e.Op.Payload = make([]byte, len(before)+length+len(after))
	copy(e.Op.Payload, before)
	copy(e.Op.Payload[len(before)+length:], after)
	e.Excerpt = logentry.Excerpt{At: uint32(len(before)), From: uint32(from), Length: uint32(length), Checksum: checksum, Omitted: true}
}

func (r *reader) varint() uint64 {
	value, size := protowire.ConsumeVarint(r.rows)
	if size < 0 {
		r.failed = true
		return 0
	}
	r.rows = r.rows[size:]
	return value
}

// number reads a size, an offset or an index.
func (r *reader) number() int {
	value := r.varint()
	if value > maxRowBytes {
		r.failed = true
		return 0
	}
	return int(value)
}

func (r *reader) bytes(size int) []byte {
	if size > len(r.rows) {
		r.failed = true
		return nil
	}
	taken := r.rows[:size]
	r.rows = r.rows[size:]
	return taken
}

func (r *reader) checksum() uint32 {
	data := r.bytes(4)
	if r.failed {
		return 0
	}
	return binary.LittleEndian.Uint32(data)
}

func (r *reader) piece() []byte {
	if size := r.number(); size > 0 {
		return r.bytes(size - 1)
	}
	if len(r.large) == 0 {
		r.failed = true
		return nil
	}
	piece := r.large[0]
	r.large = r.large[1:]
	return piece
}
