// Package frame reads and writes the frames of MLLP: the byte 0x0B, the content, and the bytes 0x1C 0x0D. Its errors never quote content.
package frame

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
)

const (
	start, end = 0x0b, 0x1c
	trailer    = end<<8 | '\r'
	// restart begins a new frame inside an unfinished one, if a delimiter follows. A lone 0x0B is content: word processors write it for a
	// line break.
	restart     = start<<24 | 'M'<<16 | 'S'<<8 | 'H'
	restartSize = len("\vMSH|")

	// Small is the size up to which a frame needs no call of Reader.Grow. So much is also kept of a frame that is too large.
	Small = 64 << 10
)

// Errors of [Reader.Content].
var (
	// ErrTooLarge comes with the beginning of the content. The rest of the frame has been read.
	ErrTooLarge = errors.New("the frame is too large")
	// ErrAbandoned means that the next frame has begun before this one ended.
	ErrAbandoned = errors.New("the frame has no end")
)

// Wrap returns the frame of some content that passes [Check].
func Wrap(content []byte) []byte { return slices.Concat([]byte{start}, content, []byte{end, '\r'}) }

// Check returns why a receiver might not get some content as one whole frame.
func Check(content []byte) error {
	if at := bytes.IndexAny(content, "\x0b\x1c"); at >= 0 {
		return fmt.Errorf(`byte %d is 0x%02X, which delimits the frames of MLLP; remove it, or escape it as \X%02[2]X\`, at+1, content[at])
	}
	return nil
}

// Reader splits a stream into frames. Calls of Begin and Content alternate.
type Reader struct {
	// Grow, if not nil, is called before a frame takes so many more bytes of memory. Its error ends the reading.
	Grow func(bytes int) error

	in    *bufio.Reader
	limit int
	// begun is the content of a frame that has interrupted the previous one, or nil.
	begun []byte
}

// NewReader returns a reader for contents of up to limit bytes.
func NewReader(in io.Reader, limit int) *Reader {
	return &Reader{in: bufio.NewReader(in), limit: limit}
}

// Begin waits for the start of a frame. skipped counts the bytes before it, except for white space and NUL.
func (r *Reader) Begin() (skipped int64, err error) {
	for r.begun == nil {
		b, err := r.in.ReadByte()
		if err != nil || b == start {
			return skipped, err
		}
		if b != '\r' && b != '\n' && b != ' ' && b != '\t' && b != 0 {
			skipped++
		}
	}
	return 0, nil
}

// Content reads the rest of the frame. After [ErrTooLarge] and [ErrAbandoned] the next frame can be read.
func (r *Reader) Content() ([]byte, error) {
	content, size := r.begun, int64(len(r.begun))
	r.begun = nil
	most := r.limit + 1 // with the first byte of the trailer
	var latest uint64   // the last eight bytes
	for {
		b, err := r.in.ReadByte()
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return nil, err
		}
		latest = latest<<8 | uint64(b)
		switch {
		case uint16(latest) == trailer && size > int64(most):
			return content[:min(len(content), Small, r.limit)], ErrTooLarge
		case uint16(latest) == trailer:
			return content[:size-1], nil
		case uint32(latest>>8) == restart && isDelimiter(b):
			r.begun = append(make([]byte, 0, restartSize), 'M', 'S', 'H', b)
			return nil, ErrAbandoned
		}
		size++
		if size > int64(most) {
			continue
		}
		if len(content) == cap(content) {
			if content, err = r.enlarge(content, most); err != nil {
				return nil, err
			}
		}
		content = append(content, b)
	}
}

func (r *Reader) enlarge(content []byte, most int) ([]byte, error) {
	const first = 1 << 10
	room := min(max(2*cap(content), first), most)
	if more := room - max(cap(content), Small); more > 0 && r.Grow != nil {
		if err := r.Grow(more); err != nil {
			return nil, err
		}
	}
	return append(make([]byte, 0, room), content...), nil
}

func isDelimiter(b byte) bool { return bytes.IndexByte([]byte("!#$%&*+/:;<=>?@[\\]^_`{|}~"), b) >= 0 }
