package files

import (
	"context"
	"encoding/binary"
	"slices"
	"time"
)

// Mounts of one share report a file's time with different precision. The id of a kept file has that time, so the memory records it as the
// first master has seen it, and later masters make the id of that. A file without such a record has the id that all releases compute.

// firstTime is the time in the id of a kept file, in Unix nanoseconds.
type firstTime struct {
	inID int64
	// here is how this node reports that time, or 0 until it has listed the file. From then on any other time is a change.
	here int64
}

// firstTimeSize is the stored size of the hash of a name and its firstTime.inID.
const firstTimeSize = 8 + 8

// covers reports whether a time that this node reports is that of the same version of the file.
func (t firstTime) covers(modified int64) bool {
	if t.here != 0 {
		return modified == t.here
	}
	coarse, fine := min(t.inID, modified), max(t.inID, modified)
	for step := int64(1); step <= int64(time.Second); step *= 10 {
		if fine-fine%step == coarse {
			return true
		}
	}
	return false
}

// mountedFolder is a folder of kept files on a storage that reports fractions of a second.
type mountedFolder struct {
	plainFolder
	memory *Memory
}

func (f mountedFolder) List(ctx context.Context, visit func(Entry)) (partial, err error) {
	return f.plainFolder.List(ctx, func(entry Entry) {
		if f.config.Filter.Matches(entry.Name) {
			f.memory.noteTime(entry.Name, entry.ModTime)
		}
		visit(entry)
	})
}

func (f mountedFolder) ID(name string, file Entry) string {
	file.ModTime = f.memory.timeInID(name, file.ModTime)
	return f.plainFolder.ID(name, file)
}

// noteTime takes the time of a listed file. It is not recorded while the file can be written again within the same second, because a
// coarser mount would take that for the same version.
func (m *Memory) noteTime(name string, modified time.Time) {
	key, here := hash64(name), modified.UnixNano()
	m.mu.Lock()
	defer m.mu.Unlock()
	switch first, found := m.times[key]; {
	case found && first.covers(here):
		m.times[key] = firstTime{first.inID, here}
	case time.Since(modified).Abs() > time.Second:
		m.times[key] = firstTime{here, here}
		m.changedLocked()
	case found:
		delete(m.times, key)
		m.changedLocked()
	}
}

func (m *Memory) timeInID(name string, modified time.Time) time.Time {
	key := hash64(name)
	m.mu.Lock()
	defer m.mu.Unlock()
	if first, found := m.times[key]; found && first.covers(modified.UnixNano()) {
		return time.Unix(0, first.inID)
	}
	return modified
}

// pruneTimesLocked forgets the times of the files that are neither listed nor remembered.
func (m *Memory) pruneTimesLocked(listed map[uint64]uint64) {
	missing := map[uint64]bool{}
	for _, file := range m.kept {
		if file.missing != 0 {
			missing[file.name] = true
		}
	}
	for name := range m.times {
		if _, found := listed[name]; !found && !missing[name] {
			delete(m.times, name)
			m.changedLocked()
		}
	}
}

func encodeTimes(times map[uint64]firstTime) []byte {
	stored := make([]byte, 0, len(times)*firstTimeSize)
	for name, first := range times {
		stored = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(stored, name), uint64(first.inID))
	}
	return stored
}

func decodeTimes(stored []byte) map[uint64]firstTime {
	times := make(map[uint64]firstTime, len(stored)/firstTimeSize)
	for entry := range slices.Chunk(stored, firstTimeSize) {
		times[binary.BigEndian.Uint64(entry)] = firstTime{inID: int64(binary.BigEndian.Uint64(entry[8:]))}
	}
	return times
}
