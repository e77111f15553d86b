// Package compression decompresses what Benthos decompresses, within the limits of the memory budget. Unlike Benthos it does not ignore
// data that follows the compressed stream.
package compression

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/klauspost/compress/flate"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zlib"
	"github.com/pierrec/lz4/v4"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
)

// Algorithm is a compression format.
type Algorithm struct {
	name string
	open func(*bufio.Reader) (io.Reader, error)
}

// Find returns the algorithm that has this name in Benthos.
func Find(name string) (Algorithm, error) {
	gunzip := func(r *bufio.Reader) (io.Reader, error) { return gzip.NewReader(r) }
	all := map[string]func(*bufio.Reader) (io.Reader, error){
		"gzip": gunzip, "pgzip": gunzip,
		"zlib":   func(r *bufio.Reader) (io.Reader, error) { return zlib.NewReader(r) },
		"flate":  func(r *bufio.Reader) (io.Reader, error) { return flate.NewReader(r), nil },
		"bzip2":  func(r *bufio.Reader) (io.Reader, error) { return bzip2.NewReader(r), nil },
		"lz4":    func(r *bufio.Reader) (io.Reader, error) { return lz4.NewReader(&lz4Frames{source: r}), nil },
		"snappy": func(r *bufio.Reader) (io.Reader, error) { return snappy.NewReader(r), nil },
	}
	if all[name] == nil {
		return Algorithm{}, fmt.Errorf("decompression type not recognised: %s; want one of %s", name, strings.Join(slices.Sorted(maps.Keys(all)), ", "))
	}
	return Algorithm{name, all[name]}, nil
}

// Reader decompresses a stream. It has no limit: the caller bounds what it keeps.
func (a Algorithm) Reader(from io.Reader) (io.Reader, error) {
	source := bufio.NewReader(from)
	plain, err := a.open(source)
	if err != nil {
		return nil, err
	}
	return &whole{plain: plain, source: source}, nil
}

// firstPass is how much of a result is kept before its size is known.
const firstPass = 1 << 20

// Decompress returns the original of some content. used is the size of the other results of the same message: it counts towards the
// limit. A large result is measured before any memory is allocated for it, and waits for room in the budget of ctx.
func (a Algorithm) Decompress(ctx context.Context, content []byte, used int64) ([]byte, error) {
	if a.name == "snappy" { // as in Benthos, a message is a block, while a stream has frames
		size, err := snappy.DecodedLen(content)
		if err == nil {
			err = makeRoom(ctx, int64(size), used)
		}
		if err != nil {
			return nil, err
		}
		return snappy.Decode(make([]byte, size), content)
	}
	plain, err := a.Reader(bytes.NewReader(content))
	if err != nil {
		return nil, err
	}
	start, err := io.ReadAll(io.LimitReader(plain, firstPass))
	size := int64(len(start))
	for n := size; err == nil && n == firstPass; {
		if err = errors.Join(budget.CheckSize(used+size), ctx.Err()); err == nil {
			n, err = io.Copy(io.Discard, io.LimitReader(plain, firstPass))
			size += n
		}
	}
	if err == nil {
		err = makeRoom(ctx, size, used)
	}
	if err != nil || size == int64(len(start)) {
		return start, err
	}
	if plain, err = a.Reader(bytes.NewReader(content)); err != nil {
		return nil, err
	}
	result := make([]byte, size)
	_, err = io.ReadFull(plain, result)
	return result, err
}

func makeRoom(ctx context.Context, size, used int64) error {
	if err := budget.CheckSize(used + size); err != nil {
		return err
	}
	return budget.Grow(ctx, size)
}

// whole reads a decompressed stream, and fails at its end if anything but padding is left in the source.
type whole struct {
	plain  io.Reader
	source *bufio.Reader
}

func (w *whole) Read(p []byte) (int, error) {
	n, err := w.plain.Read(p)
	if !errors.Is(err, io.EOF) {
		return n, err
	}
	for {
		next, err := w.source.ReadByte()
		if err != nil {
			return n, err
		}
		if !isPadding(next) {
			return n, errors.New("there is more data after the end of the compressed stream")
		}
	}
}

func isPadding(b byte) bool { return b == 0 || b == '\r' || b == '\n' }
