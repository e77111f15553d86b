package files

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/understudy-ha/understudy/internal/osfile"
	"github.com/understudy-ha/understudy/plugins/component"
)

// streamOf returns content that is in memory as a stream.
func streamOf(pieces ...[]byte) *component.Stream {
	size := 0
	for _, piece := range pieces {
		size += len(piece)
	}
	return &component.Stream{Size: int64(size), Open: func(_ context.Context, offset int64) (io.ReadCloser, error) {
		readers := make([]io.Reader, len(pieces))
		for i, piece := range pieces {
			readers[i] = bytes.NewReader(piece)
		}
		all := io.MultiReader(readers...)
		_, err := io.CopyN(io.Discard, all, offset)
		return io.NopCloser(all), err
	}}
}

func contentOf(part *component.Message) *component.Stream {
	if part.Stream != nil {
		return part.Stream
	}
	return streamOf(part.Content)
}

func streamOfFile(storage Storage, file Entry) *component.Stream {
	return newStream(file.Name, file.Size,
		func(ctx context.Context, offset int64) (io.ReadCloser, error) { return storage.Open(ctx, file, offset) },
		func(ctx context.Context) error { return verify(ctx, storage, file) })
}

// newStream returns the content of a file by reference. verify returns [ErrChanged] if the file is not as it was when it had this size.
//
// A reader continues once after each broken connection. It withholds the last bytes until verify has passed, so that the recipient of a
// changed file never gets as many bytes as it expects.
func newStream(name string, size int64, open func(context.Context, int64) (io.ReadCloser, error), verify func(context.Context) error) *component.Stream {
	return &component.Stream{Size: size, Open: func(ctx context.Context, offset int64) (io.ReadCloser, error) {
		r := &fileReader{ctx: ctx, name: name, size: size, open: open, verify: verify, offset: offset}
		if offset >= size { // nobody will read
			return r, r.failure(verify(ctx))
		}
		return r, r.failure(r.connect())
	}}
}

// sourceError is a failure to read a source file. It hides fs.ErrNotExist and the like, which a writer would take for those of its target.
type sourceError struct {
	name string
	err  error
}

func (e *sourceError) Error() string { return fmt.Sprintf("read %s: %v", e.name, e.err) }

func (e *sourceError) Is(target error) bool {
	return (target == context.Canceled || target == context.DeadlineExceeded) && errors.Is(e.err, target)
}

// isGone reports whether a source file could not be read because it has changed or disappeared.
func isGone(err error) bool {
	source, is := errors.AsType[*sourceError](err)
	return is && (errors.Is(source.err, ErrChanged) || errors.Is(source.err, fs.ErrNotExist))
}

type fileReader struct {
	ctx    context.Context // it bounds the life of the reader
	name   string
	size   int64
	open   func(context.Context, int64) (io.ReadCloser, error)
	verify func(context.Context) error

	source io.ReadCloser
	// offset is that of the next byte, and opened the one at which source began.
	offset, opened int64
	err            error
}

func (r *fileReader) connect() (err error) {
	if r.offset > 0 { // the beginning must not be continued with another file
		if err := r.verify(r.ctx); err != nil {
			return err
		}
	}
	source, err := r.open(r.ctx, r.offset)
	if err == nil {
		r.source, r.opened = source, r.offset
	}
	return err
}

func (r *fileReader) failure(err error) error {
	if err == nil {
		return nil
	}
	if r.err = (&sourceError{r.name, err}); isGone(r.err) {
		r.err = component.Content(r.err) // no attempt with this version of the file can succeed
	}
	return r.err
}

func (r *fileReader) Read(p []byte) (int, error) {
	switch {
	case r.err != nil:
		return 0, r.err
	case r.offset >= r.size:
		return 0, io.EOF
	case r.ctx.Err() != nil:
		return 0, r.failure(r.ctx.Err())
	case r.source == nil:
		if err := r.connect(); err != nil {
			return 0, r.failure(err)
		}
	}
	n, err := r.source.Read(p[:min(int64(len(p)), r.size-r.offset)])
	r.offset += int64(n)
	switch {
	case r.offset == r.size:
		if err := r.end(); err != nil {
			return 0, r.failure(err)
		}
	case err != nil:
		_ = r.Close()
		if r.offset == r.opened {
			if errors.Is(err, io.EOF) {
				err = ErrChanged // it is shorter than it was
			}
			return 0, r.failure(err)
		}
		if n == 0 {
			return r.Read(p)
		}
	}
	return n, nil
}

// end checks a file that has been read to its size. One that was removed after a complete download passes.
func (r *fileReader) end() error {
	more, _ := r.source.Read(make([]byte, 1))
	if _ = r.Close(); more > 0 {
		return ErrChanged
	}
	return unless(r.verify(r.ctx), fs.ErrNotExist)
}

func (r *fileReader) Close() error {
	source := r.source
	if r.source = nil; source == nil {
		return nil
	}
	return source.Close()
}

// readAll returns the whole content of a stream.
func readAll(ctx context.Context, stream *component.Stream) ([]byte, error) {
	source, err := stream.Open(ctx, 0)
	if err != nil {
		return nil, err
	}
	defer source.Close()
	content := make([]byte, stream.Size)
	_, err = io.ReadFull(source, content)
	return content, err
}

// OpenAt opens a local file at an offset.
func OpenAt(path string, offset int64) (io.ReadCloser, error) {
	file, err := osfile.Open(path)
	if err != nil {
		return nil, err
	}
	if _, err := file.Seek(offset, io.SeekStart); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}
