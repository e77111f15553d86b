package amqp

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync/atomic"
)

// This file works on the encoding of AMQP 1.0 (parts 1 and 2.3 of the standard), where the client library offers no other way.

const (
	frameHeaderSize = 8
	// maxFrameSize is the size announced to the broker. The socket accepts larger frames, up to frameLimit.
	maxFrameSize = 64 << 10
	frameLimit   = 16 << 20
	// libraryFrameLimit is the size that the library accepts. The socket adds the header of a data section, of 8 bytes, to a transfer.
	libraryFrameLimit = frameLimit + 8
	// maxDepth bounds the nesting of values, which the library decodes recursively.
	maxDepth = 64
)

// Format codes.
const (
	codeDescribed  = 0x00
	codeNull       = 0x40
	codeSmallUlong = 0x53
	codeUint       = 0x70
	codeChar       = 0x73
	codeUlong      = 0x80
	codeBinary32   = 0xb0
	codeMap8       = 0xc1
	codeMap32      = 0xd1
)

// Descriptors.
const (
	performativeOpen     = 0x10
	performativeTransfer = 0x14
	performativeDetach   = 0x16
	sectionProperties    = 0x73
	sectionAppProperties = 0x74
	sectionData          = 0x75
	sectionValue         = 0x77
	sectionFooter        = 0x78
)

var errTruncated = errors.New("a value is truncated")

// socket is the connection below the client library.
//
// The library closes a link when it cannot decode a message, such as a JMS map with a char. That message would block its queue for ever,
// and closing the link of a durable subscription deletes the subscription with all its messages. So the socket presents the payload of
// each incoming transfer as a data section, which the library always decodes; see [rawMessage].
type socket struct {
	net.Conn
	// keepLinks makes the socket close itself instead of sending a detach.
	keepLinks atomic.Bool

	in *bufio.Reader
	// frame and pending belong to the one goroutine that reads. pending is what remains of frame.
	frame, pending []byte
}

func newSocket(conn net.Conn) *socket {
	return &socket{Conn: conn, in: bufio.NewReaderSize(conn, maxFrameSize)}
}

// Read implements io.Reader.
func (s *socket) Read(to []byte) (int, error) {
	if len(s.pending) == 0 {
		if err := s.readFrame(); err != nil {
			return 0, err
		}
		s.pending = s.frame
	}
	n := copy(to, s.pending)
	s.pending = s.pending[n:]
	return n, nil
}

func (s *socket) readFrame() error {
	header, err := s.in.Peek(frameHeaderSize)
	if err != nil {
		return err
	}
	size := binary.BigEndian.Uint32(header)
	protocolHeader := bytes.HasPrefix(header, []byte("AMQP"))
	if protocolHeader {
		size = frameHeaderSize
	} else if size < frameHeaderSize || size > frameLimit {
		return errors.New("the server does not speak AMQP 1.0; check the port, and whether it requires amqps://")
	}
	s.frame = slices.Grow(s.frame[:0], int(size))[:size]
	if _, err := io.ReadFull(s.in, s.frame); err != nil || protocolHeader {
		return err
	}
	body := frameBody(s.frame)
	if descriptorOf(body) != performativeTransfer {
		return nil
	}
	_, payload, err := cutValue(body)
	if err != nil {
		return fmt.Errorf("read a transfer: %w", err)
	}
	section := binary.BigEndian.AppendUint32([]byte{codeDescribed, codeSmallUlong, sectionData, codeBinary32}, uint32(len(payload)))
	s.frame = slices.Insert(s.frame, len(s.frame)-len(payload), section...)
	binary.BigEndian.PutUint32(s.frame, uint32(len(s.frame)))
	return nil
}

// Write implements io.Writer. The library writes one frame in each call.
func (s *socket) Write(frame []byte) (int, error) {
	switch performative := descriptorOf(frameBody(frame)); {
	case performative == performativeDetach && s.keepLinks.Load():
		_ = s.Close()
		return 0, net.ErrClosed
	case performative == performativeOpen:
		frame = withMaxFrameSize(frame)
	}
	return s.Conn.Write(frame)
}

// withMaxFrameSize makes an open frame announce maxFrameSize. The library has one setting for the size that it announces and for the one
// that it accepts.
func withMaxFrameSize(open []byte) []byte {
	field := func(size uint32) []byte { return binary.BigEndian.AppendUint32([]byte{codeUint}, size) }
	return bytes.Replace(open, field(libraryFrameLimit), field(maxFrameSize), 1)
}

// frameBody returns what follows the header of a frame, or nil for a frame of SASL.
func frameBody(frame []byte) []byte {
	if len(frame) < frameHeaderSize || frame[5] != 0 || int(frame[4])*4 > len(frame) {
		return nil
	}
	return frame[int(frame[4])*4:]
}

// descriptorOf returns the numeric descriptor of a value, or 0.
func descriptorOf(value []byte) uint64 {
	switch {
	case len(value) >= 3 && value[0] == codeDescribed && value[1] == codeSmallUlong:
		return uint64(value[2])
	case len(value) >= 10 && value[0] == codeDescribed && value[1] == codeUlong:
		return binary.BigEndian.Uint64(value[2:])
	}
	return 0
}

// cutValue splits off the first encoded value, with its descriptor.
func cutValue(data []byte) (value, rest []byte, err error) {
	end := 0
	for missing := 1; missing > 0; {
		if end >= len(data) {
			return nil, nil, errTruncated
		}
		code := data[end]
		if end++; code == codeDescribed {
			missing++
			continue
		}
		missing--
		var size uint64
		switch category := code >> 4; {
		case category < 4:
			return nil, nil, fmt.Errorf("unknown format code %#02x", code)
		case category < 0xa:
			size = []uint64{0, 1, 2, 4, 8, 16}[category-4]
		case category%2 == 0 && end < len(data):
			size = 1 + uint64(data[end])
		case category%2 == 1 && end+4 <= len(data):
			size = 4 + uint64(binary.BigEndian.Uint32(data[end:]))
		default:
			return nil, nil, errTruncated
		}
		if size > uint64(len(data)-end) {
			return nil, nil, errTruncated
		}
		end += int(size)
	}
	return data[:end], data[end:], nil
}

// described returns the value that follows a descriptor. The argument is a result of cutValue.
func described(value []byte) ([]byte, error) {
	if value[0] != codeDescribed {
		return nil, errors.New("a section has no descriptor")
	}
	_, rest, err := cutValue(value[1:])
	return rest, err
}

// compound returns the declared number of items in a list, a map or an array, and their encoding. The argument is a result of cutValue.
func compound(value []byte) (count uint64, items []byte, err error) {
	switch wide := value[0]&0x10 != 0; {
	case wide && len(value) >= 9:
		return uint64(binary.BigEndian.Uint32(value[5:])), value[9:], nil
	case !wide && len(value) >= 3:
		return uint64(value[2]), value[3:], nil
	}
	return 0, nil, errTruncated
}

// itemsOf returns the encoded elements of a list, or the keys and values of a map in turn.
func itemsOf(value []byte) (items [][]byte, err error) {
	count, rest, err := compound(value)
	for err == nil && len(rest) > 0 {
		var item []byte
		item, rest, err = cutValue(rest)
		items = append(items, item)
	}
	if err == nil && (count != uint64(len(items)) || isMap(value) && count%2 != 0) {
		err = errors.New("a list or a map has the wrong number of items")
	}
	return items, err
}

func isMap(value []byte) bool { return value[0] == codeMap8 || value[0] == codeMap32 }

// checkShape refuses a value for which the library could exhaust the stack or the memory. The argument is a result of cutValue.
func checkShape(value []byte, depth int) (err error) {
	var inner [][]byte
	switch code := value[0]; {
	case depth > maxDepth:
		return fmt.Errorf("values are nested more than %d deep", maxDepth)
	case code == codeDescribed:
		inner = make([][]byte, 2)
		inner[0], inner[1], err = cutValue(value[1:])
	case code >= 0xe0:
		count, items, err := compound(value)
		if err == nil && (len(items) == 0 || count > uint64(len(items)) || items[0] == codeDescribed || items[0] >= 0xc0) {
			err = errors.New("an array is malformed, or its elements are not simple values")
		}
		return err
	case code >= 0xc0:
		inner, err = itemsOf(value)
	}
	for i := 0; err == nil && i < len(inner); i++ {
		err = checkShape(inner[i], depth+1)
	}
	return err
}
