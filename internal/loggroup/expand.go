package loggroup

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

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

// Expander reads groups, and reuses its memory. The zero value is ready to use.
type Expander struct{ rows []byte }

// Expand returns the log entries of a group whose first operation has the given position. Their payloads lack their excerpts until
// the ledger applies them. The entries take ownership of the large pieces.
func (x *Expander) Expand(packed *mirrorv1.Group, first cluster.Position) ([]logentry.Entry, error) {
	size, err := s2.DecodedLen(packed.GetRows())
	if err != nil || size > maxRowBytes || int64(packed.GetCount()) > int64(min(size, maxOperations)) {
		return nil, fmt.Errorf("%w: it declares %d operations in %d bytes", errMalformed, packed.GetCount(), size)
	}
	rows, err := s2.Decode(x.rows[:cap(x.rows)], packed.GetRows())
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errMalformed, err)
	}
	x.rows = rows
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
	return entries, nil
}

// reader consumes the rows of a group. A method that fails sets failed, and returns a zero value.
type reader struct {
	headers []*mirrorv1.Op
	rows    []byte
	large   [][]byte
	failed  bool
}

func (r *reader) row(e *logentry.Entry) {
	header := r.number()
	if header >= len(r.headers) {
		r.failed = true
		return
	}
	e.Op = clusterproto.ToOp(r.headers[header])
	e.Op.MessageID = string(r.bytes(r.number()))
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
	e.Op.Payload = slices.Concat(before, after)
	e.Excerpt = logentry.Excerpt{At: uint32(len(before)), From: uint32(from), Length: uint32(length), Checksum: checksum, Omitted: true}
}

func (r *reader) number() int {
	value, size := protowire.ConsumeVarint(r.rows)
	if size < 0 || value > maxRowBytes {
		r.failed = true
		return 0
	}
	r.rows = r.rows[size:]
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
