package loggroup

import (
	"encoding/binary"
	"slices"
	"sync"

	"github.com/klauspost/compress/s2"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/cluster/logentry"
	"github.com/understudy-ha/understudy/internal/clusterproto"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

const (
	// maxInline is the largest piece of a payload that is compressed. A larger one shares little with others, and is not copied.
	maxInline = 16 << 10
	// recentHeaders is how many headers are searched for one that fits. The operations of a workflow alternate between a few.
	recentHeaders = 4
)

// scratch is the memory that Pack and Expand reuse.
type scratch struct{ rows, compressed []byte }

var scratches = sync.Pool{New: func() any { return &scratch{} }}

// Pack encodes count operations with their complete payloads. It ignores their positions. The result refers to their large payloads.
func Pack(count int, entry func(i int) *logentry.Entry) *mirrorv1.Group {
	s, _ := scratches.Get().(*scratch)
	defer scratches.Put(s)
	p := packer{rows: s.rows[:0]}
	for i := range count {
		p.add(entry(i))
	}
	s.rows, s.compressed = p.rows, s2.Encode(s.compressed[:cap(s.compressed)], p.rows)
	return &mirrorv1.Group{Count: uint32(count), Headers: p.headers, Rows: slices.Clone(s.compressed), LargePieces: p.large}
}

// packer writes the rows of a group.
type packer struct {
	headers []*mirrorv1.Op
	large   [][]byte
	rows    []byte
	// reception is the last one that a row has named.
	reception uint64
}

func (p *packer) add(e *logentry.Entry) {
	op, excerpt := &e.Op, e.Excerpt
	p.rows = protowire.AppendVarint(p.rows, uint64(p.header(op)))
	p.addMessage(e)
	p.rows = protowire.AppendString(p.rows, op.Receipt)
	if op.Payload == nil {
		return
	}
	p.rows = protowire.AppendVarint(p.rows, uint64(excerpt.Length))
	if excerpt.Length > 0 {
		p.rows = protowire.AppendVarint(p.rows, uint64(excerpt.From))
		p.rows = binary.LittleEndian.AppendUint32(p.rows, excerpt.Checksum)
		p.addPiece(op.Payload[:excerpt.At])
	}
	p.addPiece(op.Payload[excerpt.At+excerpt.Length:])
}

// header returns the index of the header of an operation, and adds one if necessary.
func (p *packer) header(op *cluster.Op) int {
	kind, millis, hasPayload := mirrorv1.OpKind(op.Kind), clusterproto.FromTime(op.Time), op.Payload != nil
	for i := max(0, len(p.headers)-recentHeaders); i < len(p.headers); i++ {
		h := p.headers[i]
		sameEvent := h.Kind == kind && h.TimeUnixMillis == millis && h.HasPayload == hasPayload
		if sameEvent && h.WorkflowId == op.WorkflowID && h.StepId == op.Step && h.Reason == op.Reason {
			return i
		}
	}
	p.headers = append(p.headers, &mirrorv1.Op{
		Kind: kind, TimeUnixMillis: millis, HasPayload: hasPayload, WorkflowId: op.WorkflowID, StepId: op.Step, Reason: op.Reason,
	})
	return len(p.headers) - 1
}

func (p *packer) addPiece(piece []byte) {
	if len(piece) > maxInline {
		p.rows, p.large = protowire.AppendVarint(p.rows, 0), append(p.large, piece)
		return
	}
	p.rows = append(protowire.AppendVarint(p.rows, uint64(len(piece))+1), piece...)
}

// addMessage names the message of an operation.
func (p *packer) addMessage(e *logentry.Entry) {
	id := e.Op.MessageID
	if e.Reception != 0 {
		id = ""
	}
	p.rows = protowire.AppendString(p.rows, id)
	if id == "" && e.Op.Kind != cluster.OpTermBegun {
		p.rows = protowire.AppendVarint(p.rows, protowire.EncodeZigZag(int64(e.Reception-p.reception)))
		p.reception = e.Reception
	}
}
