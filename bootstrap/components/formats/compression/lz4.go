package compression

import (
	"bufio"
	"encoding/binary"
	"io"
	"math"
)

const lz4Magic = 0x184D2204

// The flags of an LZ4 frame that add a field.
const (
	lz4DictionaryID    = 1 << 0
	lz4ContentChecksum = 1 << 2
	lz4ContentSize     = 1 << 3
	lz4BlockChecksum   = 1 << 4
)

// lz4Frames passes LZ4 frames on, and ends before the padding that follows one. The decoder would take that for the next frame. It only
// follows the lengths: whatever is not a standard frame is passed on to its end, and the decoder judges it.
type lz4Frames struct {
	source *bufio.Reader
	// left is the rest of the current header, block or trailer.
	left int64
	// flags are those of the last frame. begun is set from the first frame on, and inFrame until the end mark of each.
	flags          byte
	begun, inFrame bool
}

func (f *lz4Frames) Read(p []byte) (int, error) {
	if f.left == 0 {
		head, err := f.source.Peek(5)
		if len(head) == 0 || err != nil && err != io.EOF {
			return 0, err
		}
		if f.begun && !f.inFrame && isPadding(head[0]) {
			return 0, io.EOF
		}
		f.left = f.measure(head)
	}
	n, err := f.source.Read(p[:min(int64(len(p)), f.left)])
	f.left -= int64(n)
	return n, err
}

// measure returns the length of the header, block or trailer that begins with head.
func (f *lz4Frames) measure(head []byte) int64 {
	if len(head) < 5 {
		return math.MaxInt64
	}
	switch word := binary.LittleEndian.Uint32(head); {
	case f.inFrame && word == 0:
		f.inFrame = false
		return 4 + f.field(lz4ContentChecksum, 4)
	case f.inFrame:
		return 4 + int64(word&math.MaxInt32) + f.field(lz4BlockChecksum, 4)
	case word == lz4Magic:
		f.flags, f.begun, f.inFrame = head[4], true, true
		return 7 + f.field(lz4ContentSize, 8) + f.field(lz4DictionaryID, 4)
	}
	return math.MaxInt64
}

func (f *lz4Frames) field(flag byte, length int64) int64 {
	if f.flags&flag == 0 {
		return 0
	}
	return length
}
