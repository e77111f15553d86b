package componentrpc

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/understudy-ha/understudy/plugins/component"
	componentv1 "github.com/understudy-ha/understudy/proto/gen/understudy/component/v1"
)

const (
	// maxFrame is the limit for the encoded parts of one call or answer.
	maxFrame = 256 << 20
	// pieceSize is the size above which a frame is sent in pieces. It is below gRPC's default limit.
	pieceSize = 2 << 20
)

var errTooLarge = errors.New("the message is too large for a plugin")

// stream is either end of a session. One goroutine may send while another receives.
type stream interface {
	Send(*componentv1.Frame) error
	Recv() (*componentv1.Frame, error)
}

// split returns the gRPC messages for a frame, or a content failure that matches errTooLarge.
func split(frame *componentv1.Frame) ([]*componentv1.Frame, error) {
	size := proto.Size(frame)
	if size <= pieceSize {
		return []*componentv1.Frame{frame}, nil
	}
	if size > maxFrame {
		return nil, component.Content(fmt.Errorf("%w: it has %d bytes with its metadata, and the limit is %d MiB", errTooLarge, size, maxFrame>>20))
	}
	encoded, err := proto.Marshal(frame)
	if err != nil {
		return nil, err
	}
	var pieces []*componentv1.Frame
	for data := range slices.Chunk(encoded, pieceSize) {
		pieces = append(pieces, &componentv1.Frame{Body: &componentv1.Frame_Piece{Piece: &componentv1.Piece{Data: data}}})
	}
	pieces[len(pieces)-1].GetPiece().Last = true
	return pieces, nil
}

// readFrame returns the next frame, joined from its pieces if necessary.
func readFrame(from stream) (*componentv1.Frame, error) {
	var pieces [][]byte
	for size := 0; ; {
		frame, err := from.Recv()
		if err != nil {
			return nil, err
		}
		piece := frame.GetPiece()
		if piece == nil && pieces == nil {
			return frame, nil
		}
		if size += len(piece.GetData()); piece == nil || size > maxFrame {
			return nil, errors.New("protocol error: the pieces of a frame are interrupted, or exceed the size limit")
		}
		if pieces = append(pieces, piece.GetData()); piece.GetLast() {
			whole := &componentv1.Frame{}
			return whole, proto.Unmarshal(slices.Concat(pieces...), whole)
		}
	}
}
