package files

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/replicated"
	"github.com/understudy-ha/understudy/internal/retention"
	"github.com/understudy-ha/understudy/plugins/component"
)

// forgetAfter is how many days a file is remembered that is not in the folder. A share that is not mounted looks like an empty folder.
const forgetAfter = 30

// Memory is what a consumer has to remember across takeovers and restarts: how far it has read files of records, and which files it has
// finished but left in place. It is saved in the mirror and in a file on this node.
//
// It records only what is done, which stays true. So two versions are merged by union, and a version that is late does no harm: the
// messages since then are delivered again under their ids, which the mirror knows as done.
//
// It is safe for concurrent use.
type Memory struct {
	host   component.Host
	stored replicated.Value
	log    *slog.Logger

	mu       sync.Mutex
	progress map[string]progress    // guarded by mu; by the id of the file
	kept     map[uint64]keptFile    // guarded by mu; by the hash of the id
	times    map[uint64]firstTime   // guarded by mu; by the hash of the name
	round    time.Time              // guarded by mu; see rounds
	rescued  map[string]rescuedFile // guarded by mu; by the id of the message
	readings map[uint64]reading     // guarded by mu; by lineage.key
	replaced map[uint64]bool        // guarded by mu; the hashes of the names of kept files that have changed
	departed map[uint64]bool        // guarded by mu; the sums of kept files that are missing or have changed
	retired  []formerFile           // guarded by mu; the oldest is first
	contents []byte                 // guarded by mu; see distinguish
	markers  map[string]bool        // guarded by mu; see oweMarker
	origin   origin                 // guarded by mu
	edition  knownEdition           // guarded by mu; see Latest
	dirty    bool                   // guarded by mu
	encoded  string                 // the stored form, unless dirty is set; only merge and encode use it

	hasNewTimes bool // guarded by mu; see commitTimes
}

// keptFile is a version of a file that is done.
type keptFile struct {
	// name is the hash of its name. missing is the day since which it has not been listed, or 0.
	name    uint64
	missing uint16
	// sum is a hash of its content, or 0.
	sum uint64
}

// savedMemory is the stored form.
type savedMemory struct {
	Progress map[string]progress `json:"progress,omitempty"`
	// Kept has keptSize bytes for each file.
	Kept []byte `json:"kept,omitempty"`
	// Sums is empty, or has 8 bytes for each file in Kept.
	Sums  []byte    `json:"sums,omitempty"`
	Round time.Time `json:"round,omitzero"`
	// Rescued does not stay true, so it is read only from the mirror.
	Rescued map[string]rescuedFile `json:"rescued,omitempty"`
	// Of the following, those of the mirror replace those of the node.
	Readings map[uint64]reading `json:"readings,omitempty"`
	Retired  []formerFile       `json:"retired,omitempty"`
	Contents []byte             `json:"contents,omitempty"`
	Markers  map[string]bool    `json:"markers,omitempty"`
	Origin   origin             `json:"origin,omitzero"`
	Edition  knownEdition       `json:"edition,omitzero"`
	// Times has firstTimeSize bytes for each file, except for those in YoungTimes.
	Times      []byte `json:"times,omitempty"`
	YoungTimes []byte `json:"youngTimes,omitempty"`
}

// origin is a local folder as its first master has seen it.
type origin struct {
	Path  []byte `json:"path"`
	Inode uint64 `json:"inode"`
}

const keptSize = 8 + 8 + 2

func hash64(text string) uint64 {
	sum := sha256.Sum256([]byte(text))
	return binary.BigEndian.Uint64(sum[:])
}

func today() uint16 { return uint16(time.Now().Unix() / (24 * 60 * 60)) }

func isForgotten(day uint16) bool {
	return retention.Expired(time.Unix(0, 0).UTC().AddDate(0, 0, int(day)+1), forgetAfter*24*time.Hour)
}

// memoryFile returns "" if the node keeps no files.
func (c *ConsumerConfig) memoryFile() string {
	if c.StateDir == "" {
		return ""
	}
	return filepath.Join(c.StateDir, "files", digest(c.Path)+".json")
}

// keepsMore reports whether one stored memory has a finished file that is still in its folder, and that the other does not name.
func keepsMore(text, other string) bool {
	var own, theirs savedMemory
	if json.Unmarshal([]byte(text), &own) != nil || len(own.Kept)%keptSize != 0 {
		return false
	}
	if json.Unmarshal([]byte(other), &theirs) != nil || len(theirs.Kept)%keptSize != 0 {
		return true
	}
	if own.Edition.Done && theirs.Edition.ID == "" {
		return true
	}
	names := map[uint64]bool{}
	for entry := range slices.Chunk(theirs.Kept, keptSize) {
		names[decodeKept(entry).name] = true
	}
	for entry := range slices.Chunk(own.Kept, keptSize) {
		if file := decodeKept(entry); file.missing == 0 && !names[file.name] {
			return true
		}
	}
	return false
}

func decodeKept(entry []byte) keptFile {
	return keptFile{name: binary.BigEndian.Uint64(entry[8:]), missing: binary.BigEndian.Uint16(entry[16:])}
}

// OpenMemory loads the memory of a consumer, and saves changes until Close.
func OpenMemory(ctx context.Context, config *ConsumerConfig) (*Memory, error) {
	m := &Memory{
		host: component.HostFrom(ctx), log: config.Logger, progress: map[string]progress{}, kept: map[uint64]keptFile{},
		rescued: map[string]rescuedFile{}, readings: map[uint64]reading{}, markers: map[string]bool{}, times: map[uint64]firstTime{},
	}
	m.stored = replicated.Value{File: config.memoryFile(), Memo: m.host, Set: config.Values, Encode: m.encode, Merge: m.merge, Report: m.reportUnsaved}
	if err := m.stored.Load(ctx); err != nil {
		return nil, fmt.Errorf("the record of finished files cannot be read; without it they may be read again: %w", err)
	}
	if len(m.progress)+len(m.kept) > 0 || !m.round.IsZero() || m.edition.ID != "" || m.encoded == "" && m.origin.Inode != 0 {
		m.changedLocked() // one of the two places may lack something
	}
	return m, nil
}

func (m *Memory) merge(text string, from replicated.Source) error {
	var saved savedMemory
	if err := json.Unmarshal([]byte(text), &saved); err != nil {
		return err
	}
	if len(saved.Kept)%keptSize != 0 || len(saved.Times)%firstTimeSize != 0 || len(saved.YoungTimes)%firstTimeSize != 0 {
		return errors.New("it is truncated")
	}
	for id, p := range saved.Progress {
		if known, found := m.progress[id]; (!found || known.Next <= p.Next) && !isForgotten(p.Day) {
			m.progress[id] = p
		}
	}
	for entry := range slices.Chunk(saved.Kept, keptSize) {
		file := decodeKept(entry)
		if len(saved.Sums) >= 8 {
			file.sum, saved.Sums = binary.BigEndian.Uint64(saved.Sums), saved.Sums[8:]
		}
		m.kept[binary.BigEndian.Uint64(entry)] = file
	}
	if m.dirty = from == replicated.FromFile; !m.dirty {
		maps.Copy(m.rescued, saved.Rescued)
		m.encoded = text
	}
	m.readings, m.markers, m.contents, m.origin = map[uint64]reading{}, map[string]bool{}, saved.Contents, saved.Origin
	m.retired, m.times = saved.Retired, decodeTimes(saved.Times, saved.YoungTimes)
	maps.Copy(m.readings, saved.Readings)
	maps.Copy(m.markers, saved.Markers)
	if saved.Edition.ID != "" {
		m.edition = saved.Edition
	}
	if saved.Round.After(m.round) {
		m.round = saved.Round
	}
	return nil
}

func (m *Memory) changedLocked() {
	m.dirty = true
	m.stored.SaveSoon()
}

func (m *Memory) reportUnsaved(err error) {
	if m.host.Leads() == nil && !errors.Is(err, ports.ErrStopping) { // Close makes the last attempt
		m.log.Warn("the record of finished files could not be saved; after a restart or a takeover they may be read again", "error", err)
	}
}

// encode is called by one save at a time.
func (m *Memory) encode() string {
	m.mu.Lock()
	if !m.dirty {
		m.mu.Unlock()
		return m.encoded
	}
	saved := savedMemory{Progress: maps.Clone(m.progress), Kept: make([]byte, 0, len(m.kept)*keptSize), Round: m.round, Rescued: maps.Clone(m.rescued)}
	saved.Retired, saved.Edition = slices.Clone(m.retired), m.edition
	saved.Times, saved.YoungTimes = encodeTimes(m.times)
	saved.Readings, saved.Contents, saved.Markers, saved.Origin = maps.Clone(m.readings), m.contents, maps.Clone(m.markers), m.origin
	for id, file := range m.kept {
		saved.Kept = binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(saved.Kept, id), file.name), file.missing)
		saved.Sums = binary.BigEndian.AppendUint64(saved.Sums, file.sum)
	}
	if len(bytes.Trim(saved.Sums, "\x00")) == 0 {
		saved.Sums = nil
	}
	m.dirty = false
	m.mu.Unlock()
	if text, err := json.Marshal(saved); err == nil { // only a time beyond the year 9999 fails
		m.encoded = string(text)
	}
	return m.encoded
}

// Close saves the last changes. It is safe for a nil Memory.
func (m *Memory) Close(ctx context.Context) {
	if m == nil {
		return
	}
	m.stored.Stop()
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if err := m.stored.Save(ctx); err != nil { // as a rule, this node does not lead any more
		m.log.Debug("the record of finished files could not be saved at the stop", "error", err)
	}
}

func (m *Memory) progressOf(id string) (progress, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p, found := m.progress[id]
	return p, found
}

// setProgress takes p over.
func (m *Memory) setProgress(id string, p progress) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p.Day = today()
	m.progress[id] = p
	m.changedLocked()
}

func (m *Memory) dropProgress(id string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, found := m.progress[id]; found {
		delete(m.progress, id)
		m.changedLocked()
	}
}

// keep records that a version of a file is done.
func (m *Memory) keep(id, name string, sum uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.kept[hash64(id)] = keptFile{name: hash64(name), sum: sum}
	m.changedLocked()
}

func (m *Memory) isKept(id string) bool {
	key := hash64(id)
	m.mu.Lock()
	defer m.mu.Unlock()
	_, found := m.kept[key]
	return found
}

// isSame reports whether a file has the content of the kept version with an id. If a hash is missing, that is assumed only for a file that
// is too old to have been written again, in any time zone.
func (m *Memory) isSame(id string, sum uint64, modified time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	file, found := m.kept[hash64(id)]
	if file.sum == 0 || sum == 0 {
		return found && retention.Expired(modified, 2*maxBehindUTC)
	}
	return file.sum == sum
}

// Origin returns the path that the ids of a local folder's files are made of, because nodes may have mounted it in different places.
func (m *Memory) Origin(path string, inode uint64) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if inode == 0 {
		return path
	}
	if m.origin.Inode != inode {
		m.origin = origin{[]byte(path), inode}
		m.changedLocked()
	}
	return string(m.origin.Path)
}

func (m *Memory) lastRound() time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.round
}

func (m *Memory) setLastRound(at time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.round = at
	m.changedLocked()
}

// prune forgets the versions that a newer one has replaced, and those of files that have long been missing. listed has the hash of each
// name in the folder, with the hash of its id if that version is done, and else 0.
func (m *Memory) prune(listed map[uint64]uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	day := today()
	m.replaced, m.departed = map[uint64]bool{}, map[uint64]bool{}
	for id, file := range m.kept {
		current, found := listed[file.name]
		if found && current == 0 {
			m.replaced[file.name] = true
		}
		if current != id {
			m.departed[file.sum] = true
		}
		switch {
		case found && current != 0 && current != id:
			m.retireLocked(formerFile{Sum: file.sum})
			delete(m.kept, id)
		case !found && file.missing != 0 && isForgotten(file.missing):
			delete(m.kept, id)
		case found && file.missing != 0:
			m.kept[id] = keptFile{name: file.name, sum: file.sum}
		case !found && file.missing == 0:
			m.retireLocked(m.readings[file.name].former())
			delete(m.readings, file.name) // a later file of this name is another one
			m.kept[id] = keptFile{name: file.name, missing: day, sum: file.sum}
		default:
			continue
		}
		m.changedLocked()
	}
	m.pruneTimesLocked(listed)
}
