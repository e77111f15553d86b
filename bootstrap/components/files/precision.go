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
	// young is set while the file can be written again within the same second. A coarser mount would take that for the same version.
	young bool
	// mayRepeat is set if the previous master may have delivered this version under another id.
	mayRepeat bool
}

// firstTimeSize is the stored size of the hash of a name and its firstTime.inID.
const firstTimeSize = 8 + 8

// covers reports whether a time that this node reports is that of the same version of the file.
func (t firstTime) covers(modified int64) bool {
	if t.here != 0 {
		return modified == t.here
	}
	return modified == t.inID || !t.young && t.resembles(modified)
}

// resembles reports whether a time differs only in its precision.
func (t firstTime) resembles(modified int64) bool {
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

// noteTime takes the time of a listed file.
func (m *Memory) noteTime(name string, modified time.Time) {
	key, here, young := hash64(name), modified.UnixNano(), time.Since(modified).Abs() <= time.Second
	m.mu.Lock()
	defer m.mu.Unlock()
	first, found := m.times[key]
	if !found || !first.covers(here) {
		mayRepeat := found && first.here == 0 && first.resembles(here)
		m.times[key], m.hasNewTimes = firstTime{inID: here, here: here, young: young, mayRepeat: mayRepeat}, true
		m.changedLocked()
		return
	}
	if first.young && !young {
		first.young = false
		m.changedLocked()
	}
	first.here = here
	m.times[key] = first
}

// commitTimes is called before a file is delivered, so that the next master has the time in its id. One save covers a whole listing.
func (m *Memory) commitTimes(ctx context.Context) {
	m.mu.Lock()
	isDue := m.hasNewTimes
	m.hasNewTimes = false
	m.mu.Unlock()
	if !isDue {
		return
	}
	if err := m.stored.Save(ctx); err != nil {
		m.reportUnsaved(err)
	}
}

// hasAmbiguousTime reports whether a file may be a version that the previous master has delivered, or a newer one of the same second.
func (m *Memory) hasAmbiguousTime(name string) bool {
	key := hash64(name)
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.times[key].mayRepeat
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

// encodeTimes returns savedMemory.Times and savedMemory.YoungTimes.
func encodeTimes(times map[uint64]firstTime) (settled, young []byte) {
	settled = make([]byte, 0, len(times)*firstTimeSize)
	for name, first := range times {
		stored := &settled
		if first.young {
			stored = &young
		}
		*stored = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(*stored, name), uint64(first.inID))
	}
	return settled, young
}

func decodeTimes(settled, young []byte) map[uint64]firstTime {
	times := make(map[uint64]firstTime, len(settled)/firstTimeSize)
	for isYoung, stored := range map[bool][]byte{false: settled, true: young} {
		for entry := range slices.Chunk(stored, firstTimeSize) {
			times[binary.BigEndian.Uint64(entry)] = firstTime{inID: int64(binary.BigEndian.Uint64(entry[8:])), young: isYoung}
		}
	}
	return times
}
