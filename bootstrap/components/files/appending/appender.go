// Package appending appends parts to local files, and recognises the parts that an earlier attempt has appended.
//
// Just before each write, the offset of each part goes into a hidden index in the folder of the file. A repeated part is left out only if
// the index has its key and the file has its bytes at that offset. In any doubt it is appended again. The index is not in the mirror:
// during that commit, another workflow could put an equal line at the offset.
package appending

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/understudy-ha/understudy/internal/durable"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Part is a part with its place.
type Part struct {
	*component.Message
	// File is the path of its file.
	File string
	// keyed is set if no other write has the same Key.
	keyed bool
}

// NewPart takes the context of the part's message.
func NewPart(ctx context.Context, part *component.Message, file string) Part {
	return Part{part, file, part.Key != "" && component.HostFrom(ctx).Format() >= component.FormatKeys}
}

// File is a regular file that is open for appending.
type File interface {
	io.Writer
	durable.Appended
	Sync() error
}

// Config describes the appends of a producer.
type Config struct {
	// Template is the path of the files, with its expressions. Producers with the same template share an index.
	Template string
	// Separator follows each part. With Terminator, it does not follow a part that ends with it.
	Separator  string
	Terminator bool
	// Track keeps the index. Separate adds a separator to a file that lacks its last one. Sync makes each append durable.
	Track, Separate, Sync bool
	Logger                *slog.Logger
}

// Appender appends for one producer. It is safe for concurrent use.
type Appender struct {
	config    Config
	indexName string
	// untracked is set if the latest write had no index.
	untracked atomic.Bool

	mu *sync.Mutex // guards the index, and whole
	// whole is the file of the latest append, if that has succeeded.
	whole string
}

// locks has a *sync.Mutex for each Config.Template.
var locks sync.Map

// New touches no file.
func New(config Config) *Appender {
	a := &Appender{config: config, indexName: fmt.Sprintf(".understudy-offsets-%.4x", digest(filepath.Base(config.Template)))}
	lock, _ := locks.LoadOrStore(config.Template, &sync.Mutex{})
	a.mu, _ = lock.(*sync.Mutex)
	return a
}

// Grouping returns that of the producer.
func (a *Appender) Grouping() component.Grouping {
	if a.config.Track && !a.untracked.Load() {
		return component.Appends
	}
	return component.TakesGroups
}

// Reset is called when the producer opens, because another master may have crashed in a write since the last append.
func (a *Appender) Reset() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.whole = ""
}

// Bypass records that the producer writes to something else than a regular file.
func (a *Appender) Bypass() { a.untracked.Store(true) }

// Encode adds a part and its separator to a text.
func (a *Appender) Encode(text []byte, part Part) []byte {
	if text = append(text, part.Content...); a.config.Terminator && bytes.HasSuffix(part.Content, []byte(a.config.Separator)) {
		return text
	}
	return append(text, a.config.Separator...)
}

// Append writes parts of one file in a single call, so that they do not mix with those of other processes. A failed write is undone,
// unless another process has appended since. found reports the parts that the file had already.
func (a *Appender) Append(ctx context.Context, file File, parts []Part) (found []bool, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	index, err := a.openIndex(parts[0].File)
	if err != nil {
		return nil, err
	}
	defer index.close()
	next, err := a.plan(file, index, parts)
	if err != nil {
		return nil, err
	}
	written, err := next.perform(ctx, file, index)
	if err == nil && a.config.Sync && len(parts) > 1 {
		err = index.sync()
	}
	if err == nil && a.config.Sync {
		err = file.Sync()
	}
	if err != nil {
		a.whole = ""
		if stays := durable.TakeBack(file, int64(written)); stays != nil {
			return nil, errors.Join(err, stays)
		}
		return nil, errors.Join(err, index.withdraw())
	}
	a.whole = parts[0].File
	return next.found, nil
}

// openIndex returns nil if the folder of a file cannot have an index.
func (a *Appender) openIndex(path string) (*index, error) {
	if !a.config.Track || strings.HasPrefix(path, "/dev/std") || strings.HasPrefix(path, "/dev/fd/") || strings.HasPrefix(path, "/proc/") {
		a.Bypass()
		return nil, nil
	}
	opened, err := openIndex(filepath.Join(filepath.Dir(path), a.indexName), filepath.Base(path))
	refused := errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS)
	if known := a.untracked.Swap(refused); refused && !known {
		a.config.Logger.Warn("offsets cannot be recorded, so messages are appended one at a time, and a takeover may repeat one; "+
			"make the folder writable", "error", err)
	}
	if refused {
		return nil, nil
	}
	return opened, err
}

// write is a text for the end of a file, which is expected at offset. The offsets of its entries count from there.
type write struct {
	offset  int64
	text    []byte
	entries []entry
	found   []bool
}

func (w write) perform(ctx context.Context, file File, index *index) (written int, err error) {
	if index == nil {
		return file.Write(w.text)
	}
	if err := component.HostFrom(ctx).Leads(); err != nil {
		return 0, err
	}
	if err := index.add(w.entries, w.offset); err != nil {
		return 0, err
	}
	if err := component.HostFrom(ctx).Leads(); err != nil { // the write to the index may have outlasted the term
		index.added = false // a withdrawal would also remove the records of the next master
		return 0, err
	}
	written, err = file.Write(w.text)
	if end, unknown := file.Seek(0, io.SeekCurrent); unknown == nil && end != w.offset+int64(written) {
		_ = index.add(w.entries, end-int64(written)) // another process was faster; without these entries a repeat is appended
	}
	return written, err
}

func (a *Appender) plan(file File, index *index, parts []Part) (w write, err error) {
	earlier, err := index.find(parts)
	if err != nil {
		return w, err
	}
	if a.config.Track || a.config.Separate {
		w.offset, _ = file.Seek(0, io.SeekEnd) // perform corrects a wrong offset
	}
	size := 0
	for _, part := range parts {
		size += len(part.Content) + len(a.config.Separator)
	}
	w.text, w.found = make([]byte, 0, size), make([]bool, len(parts))
	for i, part := range parts {
		if place, known := earlier[i]; known {
			want := a.Encode(nil, part)
			have := readAt(part.File, place.offset, min(int64(len(want)), place.limit-place.offset))
			if w.found[i] = bytes.Equal(have, want); w.found[i] {
				continue
			}
			// A crash has interrupted the write, and nothing has followed.
			if len(w.text) == 0 && len(have) > 0 && place.offset+int64(len(have)) == w.offset && bytes.HasPrefix(want, have) {
				w.text = append(w.text, want[len(have):]...)
				continue
			}
		}
		if len(w.text) == 0 && a.lacksSeparator(part.File, w.offset) {
			a.config.Logger.Warn("file ends within a message, whose writer has died: the next one begins after a separator", "path", part.File)
			w.text = append(w.text, a.config.Separator...)
		}
		if index != nil {
			w.entries = append(w.entries, entry{digest(part.Key), int64(len(w.text))})
		}
		w.text = a.Encode(w.text, part)
	}
	return w, nil
}

// lacksSeparator reports whether another writer has left a file of this size without its last separator.
func (a *Appender) lacksSeparator(path string, size int64) bool {
	if !a.config.Separate || a.whole == path {
		return false
	}
	length := min(int64(len(a.config.Separator)), size)
	tail := readAt(path, size-length, length)
	return len(tail) > 0 && string(tail) != a.config.Separator
}

// readAt returns as much of a range as can be read. A file may allow only writing.
func readAt(path string, offset, length int64) []byte {
	file, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer file.Close()
	data := make([]byte, length)
	n, _ := file.ReadAt(data, offset)
	return data[:n]
}
