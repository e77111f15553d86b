package files

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/components/files/records"
)

// A kept file that is renamed looks like a new one. Content that was read under a name that is now gone or replaced is delivered as a
// possible duplicate. It is not left out, because another file can have the same content.

// formerFile describes the records of a kept file that may have been renamed. Its fields are those of reading. A file that was one
// message has only keptFile.sum.
type formerFile struct {
	First uint64 `json:"first"`
	Read  int64  `json:"read"`
	Sum   uint64 `json:"sum"`
}

func (r reading) former() formerFile { return formerFile{r.First, r.Read, r.Sum} }

func (m *Memory) retire(r reading) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.retireLocked(r.former())
}

// fingerprint returns the keptFile.sum of a file that is one message. A stream has not been read yet, so its size and its time stand for it,
// except where Memory.isSame would take that for a hash of the content.
func (c content) fingerprint(file Entry) uint64 {
	switch {
	case file.LocalTime:
		return c.sum
	case c.stream != nil:
		return hash64(fmt.Sprint(file.Size, " ", cmp.Or(file.Version, file.ModTime.UTC().String())))
	}
	sum := sha256.Sum256(c.bytes)
	return binary.BigEndian.Uint64(sum[:])
}

// mayBeRenamed reports whether a kept file with this fingerprint has left its name.
func (m *Memory) mayBeRenamed(sum uint64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return sum != 0 && (m.departed[sum] || slices.Contains(m.retired, formerFile{Sum: sum}))
}

func (m *Memory) retireLocked(file formerFile) {
	if file != (formerFile{}) && !slices.Contains(m.retired, file) {
		m.retired = append(m.retired, file)
		m.retired = m.retired[max(0, len(m.retired)-maxReadings):]
		m.changedLocked()
	}
}

// formerFiles includes the files whose replacements have not been read yet.
func (m *Memory) formerFiles() []formerFile {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := slices.Clone(m.retired)
	for name, r := range m.readings {
		if m.replaced[name] {
			all = append(all, r.former())
		}
	}
	return all
}

// repeatsOf counts the records of the longest former file with which this one begins. It takes former over.
func (f *recordFile) repeatsOf(ctx context.Context, former []formerFile, format records.Format) (repeats int64, _ error) {
	open := func(offset int64) (io.ReadCloser, error) { return f.part.Stream.Open(ctx, offset) }
	reader := format.Open(open, f.part.Stream.Size, records.Position{}, slog.New(slog.DiscardHandler))
	defer reader.Close()
	var sum uint64
	for count := int64(1); len(former) > 0; count++ {
		record, err := reader.Next()
		if err != nil || record.Last {
			return repeats, unless(err, io.EOF)
		}
		sum = addRecord(sum, record.Content)
		if slices.ContainsFunc(former, func(other formerFile) bool { return other.Read == count && other.Sum == sum }) {
			repeats = count
		}
		former = slices.DeleteFunc(former, func(other formerFile) bool { return other.Read <= count || count == 1 && other.First != sum })
	}
	return repeats, nil
}
