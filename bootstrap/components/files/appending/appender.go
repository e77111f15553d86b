// Package appending appends parts to local files, and recognises the parts that an earlier attempt has appended.
//
// Just before each write, the offset of each part goes into a hidden index in the folder of the file, and afterwards the write is confirmed
// there. A repeated part is left out if its write is confirmed, whatever has become of the file, or if the file has its bytes at that
// offset. It fails if that file can no longer be examined. The index is not in the mirror: during that commit, another workflow could put
// an equal line at the offset.
package appending

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/files/rollcall"
	"github.com/understudy-ha/understudy/internal/durable"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Part is a part with its place.
type Part struct {
	*component.Message
	// File is the path of its file.
	File string
	// Outcome is set by Append.
	Outcome Outcome
	// keyed is set if no other write has the same Key, and retried if an operator has retried the message.
	keyed, retried bool
}

// Outcome is what a successful Append has done with a part.
type Outcome uint8

// The outcomes. Found and InDoubt are about an earlier attempt, and mean that nothing was written now.
const (
	Appended Outcome = iota
	Found
	InDoubt
)

// NewPart takes the context of the part's message.
func NewPart(ctx context.Context, part *component.Message, file string) Part {
	host := component.HostFrom(ctx)
	noter, is := host.(component.Noter)
	return Part{Message: part, File: file, keyed: part.Key != "" && host.Format() >= component.FormatKeys, retried: is && noter.RetryID() != ""}
}

// Results returns the result of each part of an Append that has returned err.
func Results(parts []Part, err error) []error {
	results := slices.Repeat([]error{err}, len(parts))
	for i, part := range parts {
		if err == nil && part.Outcome == InDoubt {
			results[i] = ports.Inconclusive(component.Content(fmt.Errorf("an append to %s was interrupted, and that file has since been removed or emptied. "+
				"The recipient may have the message, so it is not written again: ask the recipient, and then drop or retry it", part.File)))
		}
	}
	return results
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
	// Identify returns what distinguishes a file from others and survives its rename, or 0.
	Identify func(path string) uint64
	Logger   *slog.Logger
	// Roll shows whether the next master finds the index.
	Roll *rollcall.Roll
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
	if a.config.Track && !a.untracked.Load() && a.config.Roll.Shared() {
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
// unless another process has appended since. fence is called just before the write, and returns an error if a newer term has the folder.
func (a *Appender) Append(ctx context.Context, file File, parts []Part, fence func() error) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	index, err := a.openIndex(parts[0].File)
	if err != nil {
		return err
	}
	defer index.close()
	next, err := a.plan(file, index, parts)
	if err != nil {
		return err
	}
	written, err := next.perform(ctx, file, index, fence)
	if err == nil && a.config.Sync && len(parts) > 1 {
		err = index.sync()
	}
	if err == nil && a.config.Sync {
		err = file.Sync()
	}
	if err != nil {
		a.whole = ""
		if stays := durable.TakeBack(file, int64(written)); stays != nil {
			return errors.Join(err, stays)
		}
		return errors.Join(err, index.withdraw())
	}
	if a.whole = parts[0].File; index != nil {
		a.config.Roll.Written()
	}
	if component.HostFrom(ctx).Leads() == nil { // otherwise the index is the next master's
		index.confirm()
	}
	return nil
}

// IsStream reports whether a path names an open stream of a process. It may lead to a regular file, which is in another folder.
func IsStream(path string) bool {
	return strings.HasPrefix(path, "/dev/std") || strings.HasPrefix(path, "/dev/fd/") || strings.HasPrefix(path, "/proc/")
}

// openIndex returns nil if the folder of a file cannot have an index.
func (a *Appender) openIndex(path string) (*index, error) {
	if !a.config.Track || IsStream(path) {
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
	// file is the result of Config.Identify.
	file uint64
}

func (w write) perform(ctx context.Context, file File, index *index, fence func() error) (written int, err error) {
	if index == nil {
		if err := fence(); err != nil {
			return 0, err
		}
		return file.Write(w.text)
	}
	if err := component.HostFrom(ctx).Leads(); err != nil {
		return 0, err
	}
	if err := index.add(w, w.offset); err != nil {
		return 0, err
	}
	if err := cmp.Or(fence(), component.HostFrom(ctx).Leads()); err != nil { // the write to the index may have outlasted the term
		index.added = false // a withdrawal would also remove the records of the next master
		return 0, err
	}
	written, err = file.Write(w.text)
	if end, unknown := file.Seek(0, io.SeekCurrent); unknown == nil && end != w.offset+int64(written) {
		_ = index.add(w, end-int64(written)) // another process was faster; without these entries a repeat is appended
	}
	return written, err
}

func (a *Appender) plan(file File, index *index, parts []Part) (w write, err error) {
	if index != nil {
		w.file = a.config.Identify(parts[0].File)
	}
	earlier, err := index.find(parts, w.file)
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
	w.text = make([]byte, 0, size)
	traces := map[*attempt]remains{}
	for i, part := range parts {
		parts[i].Outcome = Appended
		if place, known := earlier[i]; known {
			left, examined := traces[place.attempt]
			if !examined {
				left = a.examine(place.attempt, part.File, w.file)
				traces[place.attempt] = left
			}
			want := a.Encode(nil, part)
			have := readAt(left.path, place.offset, min(int64(len(want)), place.limit-place.offset))
			switch {
			case left.whole, left.path != "" && place.offset < place.limit && bytes.Equal(have, want):
				parts[i].Outcome = Found
				continue
			case left.path == "" && !part.retried:
				parts[i].Outcome = InDoubt
				continue
			// A crash has interrupted the write, and nothing has followed.
			case left.path == part.File && len(w.text) == 0 && len(have) > 0 && place.offset+int64(len(have)) == w.offset && bytes.HasPrefix(want, have):
				w.entries, w.text = append(w.entries, entry{digest(part.Key), -int64(len(have))}), append(w.text, want[len(have):]...)
				continue
			}
		}
		if len(w.text) == 0 && a.lacksSeparator(part.File, w.offset) {
			a.config.Logger.Warn("file ends within a message, whose writer has died: the next one begins after a separator", "target", part.File)
			w.text = append(w.text, a.config.Separator...)
		}
		if index != nil {
			w.entries = append(w.entries, entry{digest(part.Key), int64(len(w.text))})
		}
		w.text = a.Encode(w.text, part)
	}
	return w, nil
}

// remains is what can be found of an earlier write.
type remains struct {
	// whole is set if all of it was written. Otherwise path is its file, or "" if that has been removed or emptied.
	whole bool
	path  string
}

// examine looks for the file of an attempt at path, where the file current is now, and beside it, where a rotation leaves it.
func (a *Appender) examine(earlier *attempt, path string, current uint64) remains {
	if earlier.confirmed {
		return remains{whole: true}
	}
	if earlier.file != current {
		dir := filepath.Dir(path)
		others, _ := os.ReadDir(dir) // then the file is not found
		i := slices.IndexFunc(others, func(other fs.DirEntry) bool {
			return a.config.Identify(filepath.Join(dir, other.Name())) == earlier.file
		})
		if i < 0 { // mounts of a share may identify one file differently
			return remains{whole: earlier.sameName && earlier.isIn(path, min(sizeOf(path), earlier.nameLimit))}
		}
		path = filepath.Join(dir, others[i].Name())
	}
	limit := min(sizeOf(path), earlier.limit)
	if limit < earlier.offset {
		return remains{}
	}
	return remains{earlier.isIn(path, limit), path}
}

// sizeOf returns -1 for a file that cannot be examined.
func sizeOf(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return -1
	}
	return info.Size()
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
	data := make([]byte, max(0, length))
	n, _ := file.ReadAt(data, offset)
	return data[:n]
}
