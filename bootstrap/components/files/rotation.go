package files

import (
	"context"
	"io"
	"log/slog"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/components/files/records"
)

// A kept file that is renamed looks like a new one. Records that were read under a name that is now gone or replaced are delivered as
// possible duplicates. They are not left out, because another file can have the same records.

// formerFile describes the records of a kept file that may have been renamed. Its fields are those of reading.
type formerFile struct {
	First uint64 `json:"first"`
	Read  int64  `json:"read"`
	Sum   uint64 `json:"sum"`
}

func (r reading) former() formerFile { return formerFile{r.First, r.Read, r.Sum} }

func (m *Memory) retire(r reading) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.retireLocked(r)
}

func (m *Memory) retireLocked(r reading) {
	if r.Read > 0 && !slices.Contains(m.retired, r.former()) {
		m.retired = append(m.retired, r.former())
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
	reader := format.Open(open, records.Position{}, slog.New(slog.DiscardHandler))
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
