package cachesync_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// disk is what is left of a node when its process has ended. The real one is tested in package store.
type disk struct {
	mu       sync.Mutex // guards what follows
	position cluster.Position
	seals    ledger.Seals
	entries  map[string]cluster.Entry
	finished []ledger.Finished
	promise  cachesync.Promise
	// watched: after is what a crash would have left after each write.
	watched bool
	after   []*disk
}

func newDisk() *disk { return &disk{entries: make(map[string]cluster.Entry)} }

// copy is the disk as it is now.
func (d *disk) copy() *disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.copyLocked()
}

func (d *disk) copyLocked() *disk {
	return &disk{
		position: d.position, seals: d.seals, entries: maps.Clone(d.entries), finished: slices.Clone(d.finished), promise: d.promise,
	}
}

// open gives the disk to a new process.
func (d *disk) open(n *network) *diskStore { return &diskStore{disk: d, net: n} }

// diskStore is a cachesync.Store that takes its time, and may be full or hang.
type diskStore struct {
	disk  *disk
	net   *network
	parts []*ledger.Chunk // of a table that is not complete
	dead  atomic.Bool
	full  atomic.Bool
	// stuck: a write does not return. hung: that is known.
	stuck, hung atomic.Bool
	// preloadStuck keeps Preload from returning. preloads counts those that are not discarded.
	preloadStuck atomic.Bool
	preloads     atomic.Int64
}

var errFull = errors.New("no space left in /the/path")

// write waits as an fsync does and changes the disk, unless the process has ended meanwhile.
func (s *diskStore) write(change func(d *disk)) error {
	s.net.mu.Lock()
	late := time.Duration(s.net.random.Int64N(int64(3 * time.Millisecond)))
	s.net.mu.Unlock()
	time.Sleep(late)
	for (s.full.Load() || s.stuck.Load()) && !s.dead.Load() {
		time.Sleep(time.Millisecond)
	}
	if s.dead.Load() {
		return nil
	}
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	change(s.disk)
	if s.disk.watched {
		s.disk.after = append(s.disk.after, s.disk.copyLocked())
	}
	return nil
}

// Append implements cachesync.Store.
func (s *diskStore) Append(changes []ledger.Change) error {
	return s.write(func(d *disk) {
		for _, c := range changes {
			switch {
			case c.Seals != nil:
				d.seals = *c.Seals
			case c.Entry != nil:
				d.entries[c.MessageID] = *c.Entry
			case c.MessageID != "":
				delete(d.entries, c.MessageID)
				if c.Finished {
					d.finished = append(d.finished, ledger.Finished{MessageID: c.MessageID, WorkflowID: c.WorkflowID, UnixMilli: c.UnixMilli, Position: c.Position, Elsewhere: c.Elsewhere})
				}
			}
			d.position = c.Position
		}
	})
}

// Preload implements cachesync.PreloadStore.
func (s *diskStore) Preload(string, []byte) (discard func(), err error) {
	for s.preloadStuck.Load() && !s.dead.Load() {
		time.Sleep(time.Millisecond)
	}
	if s.full.Load() {
		return nil, errFull
	}
	s.preloads.Add(1)
	return func() { s.preloads.Add(-1) }, nil
}

// Replace implements cachesync.Store.
func (s *diskStore) Replace(part *ledger.Chunk) error {
	if part.First {
		s.parts = nil
	}
	s.parts = append(s.parts, part)
	if !part.Last {
		return nil
	}
	return s.write(func(d *disk) {
		d.position, d.seals, d.finished = part.Position, part.Seals, nil
		clear(d.entries)
		for _, c := range s.parts {
			for _, e := range c.Entries {
				d.entries[e.MessageID] = e
			}
			d.finished = append(d.finished, c.Finished...)
		}
	})
}

// Keep implements cachesync.Store.
func (s *diskStore) Keep(promise cachesync.Promise) error {
	return s.write(func(d *disk) { d.promise = promise })
}

// Load implements cachesync.Store.
func (s *diskStore) Load(chunk func(*ledger.Chunk) error) (cachesync.Promise, error) {
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	d := s.disk
	promise := d.promise
	if d.position.Index == 0 {
		return promise, nil
	}
	c := ledger.Chunk{First: true, Last: true, Position: d.position, Seals: d.seals, Finished: slices.Clone(d.finished)}
	for _, e := range d.entries {
		c.Entries = append(c.Entries, e)
	}
	return promise, chunk(&c)
}

// Fault implements cachesync.Store.
func (s *diskStore) Fault() error {
	if s.hung.Load() {
		return fmt.Errorf("/the/path: %w", cachesync.ErrHung)
	}
	if s.full.Load() {
		return errFull
	}
	return nil
}

// Path implements cachesync.Store.
func (s *diskStore) Path() string { return "/the/path" }
