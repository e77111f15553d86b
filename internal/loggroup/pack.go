// Package loggroup encodes consecutive operations of the log as one record, for the mirror plugin, its standbys and its store. The
// record has each part that the operations share only once:
//
//   - Their kind, workflow, step and time are in a header.
//   - Their ids and payloads are compressed together, which removes the repeated envelopes and metadata.
//   - The original that a result contains is left out, because every replica has it from the reception.
//
// [Expander.Expand] returns the operations with their positions, so the table decides and applies each one separately. The package is pure.
package loggroup

import (
	"encoding/binary"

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

// Packer builds groups, and reuses its memory. The zero value is ready to use.
type Packer struct {
	headers          []*mirrorv1.Op
	large            [][]byte
	rows, compressed []byte
	count            uint32
}

// Add appends an operation with its complete payload.
func (p *Packer) Add(op *cluster.Op, excerpt logentry.Excerpt) {
	p.count++
	p.rows = protowire.AppendVarint(p.rows, uint64(p.header(op)))
	p.rows = protowire.AppendString(p.rows, op.MessageID)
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
func (p *Packer) header(op *cluster.Op) int {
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

func (p *Packer) addPiece(piece []byte) {
	if len(piece) > maxInline {
		p.rows, p.large = protowire.AppendVarint(p.rows, 0), append(p.large, piece)
		return
	}
	p.rows = append(protowire.AppendVarint(p.rows, uint64(len(piece))+1), piece...)
}

// Pack returns the operations that were added since its last call. The result is valid until the next call.
func (p *Packer) Pack() *mirrorv1.Group {
	p.compressed = s2.Encode(p.compressed[:cap(p.compressed)], p.rows)
	packed := &mirrorv1.Group{Count: p.count, Headers: p.headers, Rows: p.compressed, LargePieces: p.large}
	p.headers, p.large, p.rows, p.count = nil, nil, p.rows[:0], 0
	return packed
}
