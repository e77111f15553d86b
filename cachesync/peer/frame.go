package peer

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"

	"google.golang.org/protobuf/proto"
)

// linePreface is the first four bytes that a master sends on a line. A gRPC client sends "PRI " instead.
const linePreface = "UMIR"

const (
	// maxHello bounds what is read from a peer that is not accepted yet.
	maxHello = 64 << 10
	// keptFrame is the largest buffer that is kept for reuse.
	keptFrame = 1 << 20
	headBytes = 4
)

// frames reads and writes messages on a connection, each prefixed by its length as a 4-byte big-endian integer. One goroutine may read
// while another writes.
type frames struct {
	conn    net.Conn
	reader  *bufio.Reader
	in, out []byte
}

func newFrames(conn net.Conn) *frames {
	return &frames{conn: conn, reader: bufio.NewReaderSize(conn, 16<<10)}
}

// message is a protobuf message with generated marshalling code, which takes half the time of the reflection-based code.
type message interface {
	proto.Message
	SizeVT() int
	MarshalToSizedBufferVT(into []byte) (int, error)
	UnmarshalVT(data []byte) error
}

// read reads one message of at most limit bytes. It returns io.EOF if the other end has closed between two messages.
func (f *frames) read(limit int, into message) error {
	var head [headBytes]byte
	if _, err := io.ReadFull(f.reader, head[:]); err != nil {
		return err
	}
	size := binary.BigEndian.Uint32(head[:])
	if uint64(size) > uint64(limit) {
		return fmt.Errorf("a message of %d bytes, %d are allowed", size, limit)
	}
	data := f.in
	if int(size) > cap(data) {
		data = make([]byte, size)
	}
	data = data[:size]
	if size <= keptFrame {
		f.in = data
	}
	if _, err := io.ReadFull(f.reader, data); err != nil {
		return fmt.Errorf("the connection has ended within a message: %w", err)
	}
	return into.UnmarshalVT(data)
}

// write writes before and then one framed message. The caller may modify the message after write returns.
func (f *frames) write(before string, m message) error {
	size := m.SizeVT()
	if size > maxMessage {
		return fmt.Errorf("a message of %d bytes, %d are allowed", size, maxMessage)
	}
	head := binary.BigEndian.AppendUint32(append(f.out[:0], before...), uint32(size))
	out := slices.Grow(head, size)[:len(head)+size]
	if _, err := m.MarshalToSizedBufferVT(out[len(head):]); err != nil {
		return err
	}
	if size <= keptFrame {
		f.out = out
	}
	_, err := f.conn.Write(out)
	return err
}
