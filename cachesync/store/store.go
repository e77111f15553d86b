// Package store keeps a mirror's table on disk, in a Pebble database (BSD licence; LIMITS measured it ahead of
// bbolt wherever several writers share an fsync). Pebble has the checksums, the write-ahead log that a torn write cannot
// mislead, and the compaction; the layout is ours:
//
//	m                     StoredTable: position and generation of the valid table
//	q                     Seals of that table
//	s                     StoredPromise
//	e GENERATION ID       a message in flight, without its payload
//	p GENERATION ID       its payload
//	f GENERATION NUMBER   an id of the dedupe window, in the order of finishing
//
// Every write is one batch with the new position in it, so that what is found after a crash is the table as it
// was at one position. A table that is replaced is written beside the old one under the next generation, and
// becomes valid with the batch that names it.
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
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/cachesync/translate"
	"github.com/understudy-ha/understudy/internal/cluster"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// format is the version of the layout above; it is part of the folder's name, so that an older build does not
// misread a newer layout.
const format = "v1"

// pebbleFormat is that of the files in it. It stays as it is when Pebble is updated, so that an older build can still open what a newer
// one has written: no store goes back.
const pebbleFormat = pebble.FormatValueSeparation

// Options are how a Store behaves.
type Options struct {
	// Dir is the folder of the store; it is made if it is not there.
	Dir string
	// DedupeCount is the number of finished ids that are kept, or a few more.
	DedupeCount int
	// FS is the file system; nil is the real one.
	FS vfs.FS
	// Retry is how often a full disk is looked at. 0 is half a second.
	Retry time.Duration
	// Patience is how long the disk may take for one operation before it counts as not answering. 0 is 10 seconds.
	Patience time.Duration
	// Failed is told why nothing can be written any more. It must end the process, from whatever goroutine: Pebble cannot go on, and
	// holds locks. The next process finds all that was written. nil panics.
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

	// What follows belongs to the goroutine that writes.

	position   cluster.Position
	generation uint64
	entries    int
	// first and next are the numbers of the finished ids that are kept: [first, next).
	first, next uint64
	staged      staged
	scratch     scratch
}

var _ cachesync.Store = (*Store)(nil)

// Open opens the store or makes a new one. It fails if another process has it open.
func Open(options Options) (*Store, error) {
	s := &Store{options: options, path: filepath.Join(options.Dir, format)}
	s.disk = &disk{
		FS: options.FS, path: s.path, log: options.Log, failed: options.Failed,
		retry: cmp.Or(options.Retry, 500*time.Millisecond), patience: cmp.Or(options.Patience, 10*time.Second),
	}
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
		MemTableSize:       4 << 20, // small, so that logs are soon written over earlier ones, which is cheaper to sync
		CacheSize:          1 << 20, // it is read once, at the start
		MaxOpenFiles:       100,
		// Since it is read once, it is compacted to save room only: later, most of it is gone by itself.
		L0CompactionThreshold: 12,
		L0StopWritesThreshold: 48,
	})
	if pebble.IsCorruptionError(err) {
		err = damage(err)
	}
	if err != nil {
		return nil, fmt.Errorf("open the mirror's store %s: %w", s.path, err)
	}
	s.db = db
	s.disk.opened.Store(true)
	return s, nil
}

// damage says what to do about a store that cannot be read. Pebble's errors repeat themselves in further lines.
func damage(err error) error {
	text, _, _ := strings.Cut(err.Error(), "\n")
	return errors.New(text + ": if another node has the messages, move the folder away and start again")
}

// damaged hears of a file that is not what was written. Load refuses it; after that the table is in memory, and whole.
func (s *Store) damaged(info pebble.DataCorruptionInfo) {
	s.options.Log.Error("mirror: a file of the store is damaged", "path", info.Path, "error", info.Details)
	s.disk.unreadable()
}

// makeDir makes a folder and those above it, and has their names on disk.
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

// Close ends the store. While nothing can be written it cannot be ended in an orderly way, which loses nothing; only the end of the
// process lets it go then.
func (s *Store) Close() error {
	var err error
	s.closed.Do(func() {
		if s.Fault() != nil {
			return // the next Open recovers
		}
		if err = s.db.Close(); err != nil {
			err = fmt.Errorf("close the mirror's store %s: %w", s.path, err)
		}
	})
	return err
}

// commit writes a batch durably, or as part of a later one.
func (s *Store) commit(batch *pebble.Batch, durably bool) error {
	options := pebble.NoSync
	if durably {
		options = pebble.Sync
	}
	if err := s.db.Apply(batch, options); err != nil {
		return fmt.Errorf("write the mirror's store %s: %w", s.path, err)
	}
	return nil
}

// Append implements cachesync.Store.
func (s *Store) Append(changes []ledger.Change) error {
	if len(changes) == 0 {
		return nil
	}
	batch := s.db.NewBatch()
	defer batch.Close()
	for i := range changes {
		if err := s.change(batch, &changes[i]); err != nil {
			return err
		}
	}
	s.trim(batch)
	last := &changes[len(changes)-1]
	s.position, s.entries = last.Position, last.InFlight
	if err := s.putTable(batch); err != nil {
		return err
	}
	return s.commit(batch, true)
}

func (s *Store) change(batch *pebble.Batch, c *ledger.Change) error {
	switch {
	case c.Seals != nil:
		return putSeals(batch, *c.Seals)
	case c.MessageID == "":
		return nil
	case c.Entry != nil:
		return s.putEntry(batch, s.generation, c.Entry, c.Payload)
	}
	if err := batch.Delete(s.scratch.text(keyEntry, s.generation, c.MessageID), nil); err != nil {
		return err
	}
	if err := batch.Delete(s.scratch.text(keyPayload, s.generation, c.MessageID), nil); err != nil {
		return err
	}
	if !c.Finished {
		return nil
	}
	s.next++
	return s.putFinished(batch, s.generation, s.next-1, ledger.Finished{
		MessageID: c.MessageID, UnixMilli: c.UnixMilli, Position: c.Position, Elsewhere: c.Elsewhere, Receipt: c.Receipt,
	})
}

// trimStep is how many finished ids may gather beyond those that are remembered before they are removed.
const trimStep = 1024

// trim removes ids that have left the dedupe window by number. Those that have left it by age stay until then; the
// table forgets them when it is loaded.
func (s *Store) trim(batch *pebble.Batch) {
	keep := uint64(max(s.options.DedupeCount, 0))
	if s.next-s.first < keep+trimStep {
		return
	}
	first := s.next - keep
	// A batch in memory takes everything.
	_ = batch.DeleteRange(number(keyFinished, s.generation, s.first), number(keyFinished, s.generation, first), nil)
	s.first = first
}

// Replace implements cachesync.Store.
func (s *Store) Replace(part *ledger.Chunk) error {
	next := s.generation + 1
	if part.First {
		s.staged = staged{}
		if err := s.remove(next); err != nil { // of an earlier attempt
			return err
		}
	}
	batch := s.db.NewBatch()
	defer batch.Close()
	for i := range part.Entries {
		if err := s.putEntry(batch, next, &part.Entries[i], true); err != nil {
			return err
		}
	}
	for _, f := range part.Finished {
		if err := s.putFinished(batch, next, s.staged.finished, f); err != nil {
			return err
		}
		s.staged.finished++
	}
	s.staged.entries += len(part.Entries)
	if !part.Last {
		return s.commit(batch, false)
	}
	return s.exchange(batch, part, next)
}

// staged counts what has been written of a table that is not valid yet.
type staged struct {
	entries  int
	finished uint64
}

// exchange makes the next generation the valid one.
func (s *Store) exchange(batch *pebble.Batch, last *ledger.Chunk, next uint64) error {
	old := s.generation
	s.position, s.generation, s.entries, s.first, s.next = last.Position, next, s.staged.entries, 0, s.staged.finished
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
	for _, kind := range [...]byte{keyEntry, keyPayload, keyFinished} {
		if err := batch.DeleteRange(prefix(kind, generation), prefix(kind, generation+1), nil); err != nil {
			return err
		}
	}
	return nil
}

// Keep implements cachesync.Store.
func (s *Store) Keep(promise cachesync.Promise) error {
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

func (s *Store) putEntry(batch *pebble.Batch, generation uint64, e *cluster.Entry, payload bool) error {
	value, err := s.scratch.entry(e)
	if err != nil {
		return err
	}
	if err := batch.Set(s.scratch.text(keyEntry, generation, e.MessageID), value, nil); err != nil || !payload {
		return err
	}
	return batch.Set(s.scratch.text(keyPayload, generation, e.MessageID), e.Payload, nil)
}

func (s *Store) putFinished(batch *pebble.Batch, generation, n uint64, f ledger.Finished) error {
	value, err := translate.FromFinished(f).MarshalVT()
	if err != nil {
		return err
	}
	return batch.Set(number(keyFinished, generation, n), value, nil)
}

// The kinds of keys.
const (
	keyEntry    = 'e'
	keyFinished = 'f'
	keyTable    = 'm'
	keyPayload  = 'p'
	keyPromise  = 's'
	keySeals    = 'q'
)

func prefix(kind byte, generation uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{kind}, generation)
}

func number(kind byte, generation, n uint64) []byte {
	return binary.BigEndian.AppendUint64(prefix(kind, generation), n)
}

// logger passes on what Pebble has to say.
type logger struct{ disk *disk }

func (l logger) Infof(string, ...any) {}

func (l logger) Errorf(format string, args ...any) {
	l.disk.log.Warn("mirror: store: " + fmt.Sprintf(format, args...))
}

// Fatalf must not return: a database that goes on after that would lie. Open says what it is, and later the process ends.
func (l logger) Fatalf(format string, args ...any) {
	panic(l.disk.check(fmt.Errorf(format, args...)))
}

// Exists reports whether there is a store in a folder.
func Exists(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, format))
	return err == nil
}
