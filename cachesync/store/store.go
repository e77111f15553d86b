// Package store persists a mirror's table in a Pebble database (BSD licence; in the measurements of LIMITS it beat bbolt whenever several
// writers share an fsync). Pebble provides checksums, a write-ahead log that tolerates torn writes, and compaction. The key layout is:
//
//	m                     StoredTable: position and generation of the valid table
//	q                     Seals of that table
//	s                     StoredPromise
//	c                     the number of commits, see counter
//	e GENERATION ID       a message in flight, without its payload
//	p GENERATION ID       its payload, or nothing if files have that
//	l GENERATION ID       StoredPayload: those files, see payloadFiles
//	p GENERATION FF INDEX a record of the log: a group of changes after the position in m
//	f GENERATION NUMBER   an id of the dedupe window or a block of them, in the order of finishing
//
// Each write of changes is one atomic batch, so recovery after a crash finds the table as it was at one position. Most writes append their
// groups to the log. When the log is full, a checkpoint updates the table and deletes the log; most messages have finished by then. A
// large payload never enters the log: its write is a checkpoint.
//
// A replacement table is written beside the old one under the next generation, and becomes valid with the batch that updates m.
package store

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/cachesync/translate"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/loggroup"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// format is the version of the key layout above. It is part of the directory name, so that an older build does not misread a newer layout.
const format = "v1"

// pebbleFormat is Pebble's file format version. It stays fixed when Pebble is updated, so that an older build can open what a newer one has
// written: a store's format cannot be downgraded.
const pebbleFormat = pebble.FormatValueSeparation

// Options configures a Store.
type Options struct {
	// Dir is the directory of the store. It is created if it does not exist.
	Dir string
	// DedupeCount is ignored.
	//
	// Deprecated: the store keeps the finished ids of its table, according to the last change that has ledger.Shares.
	DedupeCount int
	// LogBytes is the size of the changes in a full log. 0 means 16 MiB.
	LogBytes int
	// FileBytes is the size from which a payload has its own file; see Store.UseFormat. 0 means 2 MiB.
	FileBytes int
	// FS is the file system; nil is the real one.
	FS vfs.FS
	// Retry is how often a full disk is probed for space. 0 means half a second.
	Retry time.Duration
	// Patience is how long one disk operation may take before the disk counts as hung. 0 means 10 seconds.
	Patience time.Duration
	// Failed is called, from any goroutine, after an unrecoverable write error. It must exit the process, because Pebble cannot continue
	// and holds locks. The restarted process recovers everything that was written. If Failed is nil, the store panics.
	Failed func(error)
	Log    *slog.Logger
}

// Store is a cachesync.Store on disk.
type Store struct {
	options Options
	path    string
	disk    *disk
	db      *pebble.DB
	closed  sync.Once
	corrupt atomic.Bool
	files   payloadFiles

	writing sync.Mutex // guards the fields below after Load

	// pending is what the stored table lacks. hasLog is set if the log has records.
	pending    difference
	hasLog     bool
	counter    *counter
	position   cluster.Position
	generation uint64
	entries    int
	finished   finishedKeys
	fileRefs   fileRefs
	staged     staged
	scratch    scratch
}

var _ cachesync.LogStore = (*Store)(nil)

// Open opens the store or makes a new one. It fails if another process has it open.
func Open(options Options) (*Store, error) {
	s := &Store{options: options, path: filepath.Join(options.Dir, format), fileRefs: fileRefs{}}
	s.disk = &disk{
		FS: options.FS, path: s.path, log: options.Log, failed: options.Failed,
		retry: cmp.Or(options.Retry, 500*time.Millisecond), patience: cmp.Or(options.Patience, 10*time.Second),
	}
	s.files.disk, s.files.least = s.disk, options.FileBytes
	if s.disk.failed == nil {
		s.disk.failed = func(err error) { panic(err) }
	}
	if s.disk.FS == nil {
		s.disk.FS = vfs.Default
	}
	if err := s.makeDir(s.path); err != nil {
		return nil, fmt.Errorf("open the mirror's store %s: %w", s.path, err)
	}
	db, err := open(s.path, &pebble.Options{
		FS:                 s.disk,
		FormatMajorVersion: pebbleFormat,
		Logger:             logger{s.disk},
		EventListener:      &pebble.EventListener{DataCorruption: s.damaged},
		MemTableSize:       4 << 20, // small, so that log files are soon recycled, which makes fsync cheaper
		CacheSize:          1 << 20, // the store is read only once, at startup
		MaxOpenFiles:       100,
		// Compact late. Compaction only saves space here, most records are deleted before it is due, and it rewrites the whole dedupe window.
		L0CompactionThreshold: 24,
		L0StopWritesThreshold: 48,
	})
	if pebble.IsCorruptionError(err) {
		err = damage(err)
	}
	if err != nil {
		return nil, fmt.Errorf("open the mirror's store %s: %w", s.path, err)
	}
	if err := s.disk.addMarker(groupedMarker); err != nil {
		return nil, fmt.Errorf("open the mirror's store %s: %w", s.path, errors.Join(err, db.Close()))
	}
	if s.counter, err = openCounter(db, s.disk.FS, s.path); err != nil {
		return nil, fmt.Errorf("open the mirror's store %s: %w", s.path, errors.Join(err, db.Close()))
	}
	s.db = db
	s.disk.opened.Store(true)
	return s, nil
}

// damaged is Pebble's callback for a corrupt file. During Load, corruption fails the load; afterwards the complete table is in memory.
func (s *Store) damaged(info pebble.DataCorruptionInfo) {
	s.options.Log.Error("mirror: a file of the store is damaged", "path", info.Path, "error", info.Details)
	s.corrupt.Store(true)
	s.disk.unreadable()
}

// Damaged reports whether a damaged file has been found. It is safe for concurrent use.
func (s *Store) Damaged() bool { return s.corrupt.Load() }

// makeDir creates a directory and its parents, and syncs their directory entries.
func (s *Store) makeDir(dir string) error {
	if _, err := s.disk.Stat(dir); err == nil {
		return nil
	}
	above := s.disk.PathDir(dir)
	if above != dir && above != "." {
		if err := s.makeDir(above); err != nil {
			return err
		}
	}
	if err := s.disk.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if above == "." && s.options.FS != nil {
		above = "" // the root of a file system in memory
	}
	folder, err := s.disk.OpenDir(above)
	if err != nil {
		return err
	}
	return errors.Join(folder.Sync(), folder.Close())
}

// open turns Pebble's panics into errors.
func open(path string, options *pebble.Options) (db *pebble.DB, err error) {
	defer func() {
		if fatal := recover(); fatal != nil {
			failure, isError := fatal.(error)
			if _, bug := fatal.(runtime.Error); bug || !isError {
				panic(fatal)
			}
			err = failure
		}
	}()
	return pebble.Open(path, options)
}

// Path implements cachesync.Store.
func (s *Store) Path() string { return s.path }

// Fault implements cachesync.Store.
func (s *Store) Fault() error { return s.disk.fault() }

// Close closes the store. While the disk is full or hung, a clean close is impossible and Close does nothing. No data is lost, but the
// store stays open until the process exits.
func (s *Store) Close() error {
	var err error
	s.closed.Do(func() {
		if s.Fault() != nil {
			return // the next Open recovers
		}
		s.writing.Lock()
		defer s.writing.Unlock()
		if s.files.marked && len(s.files.obsolete) == 0 && s.disk.loaded.Load() {
			_ = s.files.removeOthers(s.fileRefs) // the next Load tries again
		}
		if err = errors.Join(s.db.Close(), s.counter.file.Close()); err != nil {
			err = fmt.Errorf("close the mirror's store %s: %w", s.path, err)
		}
	})
	return err
}

// commit applies a batch. Unless durably is set, the batch becomes durable only with a later synced one.
func (s *Store) commit(batch *pebble.Batch, durably bool) error {
	options := pebble.NoSync
	if durably {
		options = pebble.Sync
		if err := errors.Join(s.files.sync(), s.counter.count(batch)); err != nil {
			return err
		}
	}
	if err := s.db.Apply(batch, options); err != nil {
		return fmt.Errorf("write the mirror's store %s: %w", s.path, err)
	}
	if durably {
		_ = s.disk.timed(s.counter.confirm) // the file may lag
		s.files.removeObsolete()
	}
	return nil
}

// Append implements cachesync.Store.
func (s *Store) Append(changes []ledger.Change) error { return s.AppendGroups(nil, changes) }

// AppendGroups implements cachesync.LogStore. Without groups, it makes a checkpoint.
func (s *Store) AppendGroups(groups []*loggroup.Group, changes []ledger.Change) error {
	if len(changes) == 0 {
		return nil
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	for i := range changes {
		s.pending.add(&changes[i])
	}
	hasTable := s.position.Index > 0
	hasRoom := s.pending.bytes <= cmp.Or(s.options.LogBytes, defaultLogBytes)
	if hasTable && hasRoom && len(groups) > 0 && !s.files.takesAny(changes) {
		return s.appendLog(groups)
	}
	return s.checkpoint()
}

// Replace implements cachesync.Store.
func (s *Store) Replace(part *ledger.Chunk) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	next := s.generation + 1
	if part.First {
		s.files.discard(s.staged.fileRefs)
		s.staged = staged{fileRefs: fileRefs{}}
		if err := s.remove(next); err != nil { // left over from an earlier attempt
			return err
		}
	}
	batch := s.db.NewBatch()
	defer batch.Close()
	for i := range part.Entries {
		id, message := part.Entries[i].MessageID, state{entry: &part.Entries[i], newPayload: true}
		if err := errors.Join(s.putEntry(batch, next, id, message), s.putPayload(batch, next, s.staged.fileRefs, id, message)); err != nil {
			return err
		}
	}
	for _, f := range part.Finished {
		if err := s.putFinished(batch, next, s.staged.finished.add(f.WorkflowID), f); err != nil {
			return err
		}
	}
	s.staged.entries += len(part.Entries)
	if !part.Last {
		return s.commit(batch, false)
	}
	return s.exchange(batch, part, next)
}

// staged counts the records written so far for an incomplete replacement table.
type staged struct {
	entries  int
	finished finishedKeys
	fileRefs fileRefs
}

// exchange atomically makes the next generation the current one, and deletes the old one.
func (s *Store) exchange(batch *pebble.Batch, last *ledger.Chunk, next uint64) error {
	old := s.generation
	s.files.discard(s.fileRefs)
	s.fileRefs, s.staged.fileRefs = s.staged.fileRefs, fileRefs{}
	s.pending, s.hasLog = difference{}, false
	s.position, s.generation, s.entries, s.finished = last.Position, next, s.staged.entries, s.staged.finished
	if err := s.putTable(batch); err != nil {
		return err
	}
	if err := putSeals(batch, last.Seals); err != nil {
		return err
	}
	if err := deleteGeneration(batch, old); err != nil {
		return err
	}
	return s.commit(batch, true)
}

// remove deletes a generation.
func (s *Store) remove(generation uint64) error {
	batch := s.db.NewBatch()
	defer batch.Close()
	if err := deleteGeneration(batch, generation); err != nil {
		return err
	}
	return s.commit(batch, false)
}

func deleteGeneration(batch *pebble.Batch, generation uint64) error {
	for _, kind := range [...]byte{keyEntry, keyPayload, keyFinished, keyFile} {
		if err := batch.DeleteRange(prefix(kind, generation), prefix(kind, generation+1), nil); err != nil {
			return err
		}
	}
	return nil
}

// Keep implements cachesync.Store.
func (s *Store) Keep(promise cachesync.Promise) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	value, err := promiseToProto(promise).MarshalVT()
	if err != nil {
		return fmt.Errorf("write the mirror's store %s: %w", s.path, err)
	}
	batch := s.db.NewBatch()
	defer batch.Close()
	if err := batch.Set([]byte{keyPromise}, value, nil); err != nil {
		return err
	}
	return s.commit(batch, true)
}

func (s *Store) putTable(batch *pebble.Batch) error {
	value, err := (&mirrorv1.StoredTable{
		Position: s.position.Proto(), Generation: s.generation, Entries: uint64(s.entries),
	}).MarshalVT()
	if err != nil {
		return err
	}
	return batch.Set([]byte{keyTable}, value, nil)
}

func putSeals(batch *pebble.Batch, seals ledger.Seals) error {
	value, err := translate.FromSeals(seals).MarshalVT()
	if err != nil {
		return err
	}
	return batch.Set([]byte{keySeals}, value, nil)
}

func (s *Store) putEntry(batch *pebble.Batch, generation uint64, id string, message state) error {
	key := s.scratch.text(keyEntry, generation, id)
	if message.entry == nil {
		return batch.Delete(key, nil)
	}
	value, err := s.scratch.entry(message.entry)
	if err != nil {
		return err
	}
	return batch.Set(key, value, nil)
}

// putPayload also updates refs, which are those of the generation.
func (s *Store) putPayload(batch *pebble.Batch, generation uint64, refs fileRefs, id string, message state) error {
	switch {
	case message.entry == nil:
		return errors.Join(s.dropFiles(batch, generation, refs, id), batch.Delete(s.scratch.text(keyPayload, generation, id), nil))
	case !message.newPayload:
		return nil
	case !s.files.takes(message.entry.Payload):
		return errors.Join(s.dropFiles(batch, generation, refs, id), batch.Set(s.scratch.text(keyPayload, generation, id), message.entry.Payload, nil))
	}
	filed, err := s.files.put(id, message.entry.Payload, refs[id])
	if err != nil {
		return err
	}
	s.files.replace(refs[id], filed)
	refs[id] = filed
	value, err := filed.record.MarshalVT()
	if err != nil {
		return err
	}
	return errors.Join(batch.Set(s.scratch.text(keyPayload, generation, id), nil, nil), batch.Set(s.scratch.text(keyFile, generation, id), value, nil))
}

// dropFiles deletes the record of the files of a message, if it has any.
func (s *Store) dropFiles(batch *pebble.Batch, generation uint64, refs fileRefs, id string) error {
	if refs[id] == nil {
		return nil
	}
	s.files.replace(refs[id], nil)
	delete(refs, id)
	return batch.Delete(s.scratch.text(keyFile, generation, id), nil)
}

func (s *Store) putFinished(batch *pebble.Batch, generation, n uint64, f ledger.Finished) error {
	value, err := translate.FromFinished(f).MarshalVT()
	if err != nil {
		return err
	}
	return batch.Set(finishedKey(generation, n), value, nil)
}

// The kinds of keys.
const (
	keyCommits  = 'c'
	keyEntry    = 'e'
	keyFinished = 'f'
	keyFile     = 'l'
	keyTable    = 'm'
	keyPayload  = 'p'
	keyPromise  = 's'
	keySeals    = 'q'
)

func prefix(kind byte, generation uint64) []byte {
	return binary.BigEndian.AppendUint64(append(make([]byte, 0, 17), kind), generation)
}

func finishedKey(generation, n uint64) []byte {
	return binary.BigEndian.AppendUint64(prefix(keyFinished, generation), n)
}

// logger forwards Pebble's errors to the store's log.
type logger struct{ disk *disk }

func (l logger) Infof(string, ...any) {}

func (l logger) Errorf(format string, args ...any) {
	l.disk.log.Warn("mirror: store: " + fmt.Sprintf(format, args...))
}

// Fatalf must not return, because Pebble's state can no longer be trusted. During Open the panic becomes Open's error; later the process
// exits.
func (l logger) Fatalf(format string, args ...any) {
	panic(l.disk.check(fmt.Errorf(format, args...)))
}

// Exists reports whether there is a store in a folder.
func Exists(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, format))
	return err == nil
}
