// Package httpbody reads the body of an HTTP request or response: within a size limit, without its content codings, and part by part if
// it is multipart. It accepts the malformed headers of real clients and servers wherever their meaning is certain.
package httpbody

import (
	"bytes"
	"errors"
	"io"
)

// ErrTooLarge is returned for a body that exceeds its limit, before or after decoding.
var ErrTooLarge = errors.New("the body is too large")

// A body of unknown length is read in chunks that double from firstChunk to largestChunk.
const firstChunk, largestChunk = 4 << 10, 1 << 20

// Read returns all of a body that has at most limit bytes. length is the announced length, or -1. Read calls reserve before each
// allocation, and returns the error of reserve unchanged.
func Read(body io.Reader, length, limit int64, reserve func(bytes int64) error) ([]byte, error) {
	if length > limit {
		return nil, ErrTooLarge
	}
	var chunks [][]byte
	total, size := int64(0), int64(firstChunk)
	if length >= 0 {
		size = length + 1 // the last byte finds the end
	}
	for {
		size = min(size-1, limit-total) + 1
		if err := reserve(size); err != nil {
			return nil, err
		}
		chunk, err := fill(body, make([]byte, size))
		chunks, total = append(chunks, chunk), total+int64(len(chunk))
		switch {
		case total > limit:
			return nil, ErrTooLarge
		case err == nil:
			size = min(2*size, largestChunk)
		case err != io.EOF: //nolint:errorlint // a wrapped EOF is a failure
			return nil, err
		case len(chunks) == 1:
			return chunk, nil
		default:
			return bytes.Join(chunks, nil), nil
		}
	}
}

// fill is io.ReadFull, except that io.ErrUnexpectedEOF can only come from the reader, where it means that the body was cut off.
func fill(body io.Reader, chunk []byte) ([]byte, error) {
	for filled := 0; filled < len(chunk); {
		n, err := body.Read(chunk[filled:])
		if filled += n; err != nil {
			return chunk[:filled:filled], err
		}
	}
	return chunk, nil
}

// Limited is a reader that fails with ErrTooLarge once it has passed on more than Left bytes.
type Limited struct {
	Reader io.Reader
	Left   int64
}

// Read implements io.Reader.
func (l *Limited) Read(p []byte) (int, error) {
	n, err := l.Reader.Read(p)
	if l.Left -= int64(n); l.Left < 0 {
		return 0, ErrTooLarge
	}
	return n, err
}
