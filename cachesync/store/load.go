package store

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	"google.golang.org/protobuf/proto"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/cachesync/translate"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/clusterproto"
	"github.com/understudy-ha/understudy/internal/logid"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// Load implements cachesync.Store. It fails if the stored records do not form a valid table. A torn write cannot cause that, and starting
// with a partial table would hide the data loss.
func (s *Store) Load(chunk func(*ledger.Chunk) error) (cachesync.Promise, error) {
	promise, err := s.load(chunk)
	if err == nil {
		err = s.files.removeOthers(s.fileRefs)
	}
	if err != nil {
		return cachesync.Promise{}, fmt.Errorf("read the mirror's store %s: %w", s.path, damage(err))
	}
	s.disk.loaded.Store(true)
	return promise, nil
}

func (s *Store) load(chunk func(*ledger.Chunk) error) (cachesync.Promise, error) {
	stored := &mirrorv1.StoredPromise{}
	if _, err := s.read(keyPromise, stored); err != nil {
		return cachesync.Promise{}, err
	}
	promise := promiseFromProto(stored)
	table := &mirrorv1.StoredTable{}
	found, err := s.read(keyTable, table)
	if err != nil || !found {
		return promise, err
	}
	s.position, s.generation, s.entries = clusterproto.ToPosition(table.GetPosition()), table.GetGeneration(), int(table.GetEntries())
	first := true
	pass := func(c *ledger.Chunk) error {
		c.First, first = first, false
		return chunk(c)
	}
	if s.fileRefs, err = s.loadFileRefs(); err != nil {
		return promise, err
	}
	log, err := s.readLog()
	if err != nil {
		return promise, err
	}
	changed, err := s.loadUnchanged(log, pass)
	if err != nil {
		return promise, err
	}
	if err := s.loadFinished(pass); err != nil {
		return promise, err
	}
	storedSeals := &mirrorv1.Seals{}
	if _, err := s.read(keySeals, storedSeals); err != nil {
		return promise, err
	}
	seals := translate.ToSeals(storedSeals, s.position)
	if err := s.replayLog(log, changed, seals); err != nil {
		return promise, err
	}
	return promise, pass(s.pending.lastChunk(s.position, seals))
}

// loadUnchanged passes on the stored messages that the log does not change, and returns the others.
func (s *Store) loadUnchanged(log []ledger.LogEntry, pass func(*ledger.Chunk) error) (changed []cluster.Entry, err error) {
	ids, arrivals := map[string]bool{}, map[cluster.Position]bool{}
	for i := range log {
		switch e := &log[i]; {
		case e.Reception != 0:
			arrivals[cluster.Position{Term: e.Position.Term, Index: e.Reception}] = true
		case e.Op.Kind != cluster.OpTermBegun:
			ids[e.Op.MessageID] = true
		}
	}
	err = s.loadEntries(func(c *ledger.Chunk) error {
		unchanged := c.Entries[:0]
		for _, e := range c.Entries {
			if ids[e.MessageID] || arrivals[e.Arrival] {
				changed = append(changed, e)
			} else {
				unchanged = append(unchanged, e)
			}
		}
		return pass(&ledger.Chunk{Entries: unchanged})
	})
	return changed, err
}

// read reads a single record.
func (s *Store) read(key byte, into proto.Message) (found bool, err error) {
	value, closer, err := s.db.Get([]byte{key})
	if errors.Is(err, pebble.ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer closer.Close()
	if err := proto.Unmarshal(value, into); err != nil {
		return false, fmt.Errorf("record %q: %w", key, err)
	}
	return true, nil
}

// loadEntries walks over the messages and their payloads at the same time: both are sorted by id.
func (s *Store) loadEntries(pass func(*ledger.Chunk) error) error {
	entries, err := s.walk(keyEntry)
	if err != nil {
		return err
	}
	defer entries.Close()
	log, _ := logRange(s.generation)
	payloads, err := s.db.NewIter(&pebble.IterOptions{LowerBound: prefix(keyPayload, s.generation), UpperBound: log})
	if err != nil {
		return err
	}
	defer payloads.Close()
	const chunkBytes = 1 << 20
	chunk, size, count := &ledger.Chunk{}, 0, 0
	var last cluster.Term
	payloads.First()
	for entries.First(); entries.Valid(); entries.Next() {
		stored := &mirrorv1.Entry{}
		if err := stored.UnmarshalVT(entries.Value()); err != nil {
			return fmt.Errorf("a message in flight: %w", err)
		}
		e := clusterproto.ToEntry(stored)
		// Share one node id string among all entries of a term.
		last = shared(&e.Position.Term, last)
		last = shared(&e.Arrival.Term, last)
		if !payloads.Valid() || string(payloads.Key()[9:]) != e.MessageID {
			return fmt.Errorf("message %q has no payload", logid.Of(e.MessageID))
		}
		if e.Payload, err = s.readPayload(e.MessageID, payloads); err != nil {
			return fmt.Errorf("payload of message %q: %w", logid.Of(e.MessageID), err)
		}
		payloads.Next()
		count++
		chunk.Entries = append(chunk.Entries, e)
		if size += e.Size(); size >= chunkBytes {
			if err := pass(chunk); err != nil {
				return err
			}
			chunk, size = &ledger.Chunk{}, 0
		}
	}
	if err := errors.Join(entries.Error(), payloads.Error()); err != nil {
		return err
	}
	if payloads.Valid() {
		return fmt.Errorf("a payload without a message: %q", payloads.Key()[9:])
	}
	if count != s.entries {
		return fmt.Errorf("%d messages in flight are there, %d were written", count, s.entries)
	}
	if len(chunk.Entries) == 0 {
		return nil
	}
	return pass(chunk)
}

// readPayload returns the payload of a message, whose record the iterator is at.
func (s *Store) readPayload(id string, record *pebble.Iterator) ([]byte, error) {
	if p := s.fileRefs[id]; p != nil {
		err := s.files.load(p)
		return p.content, err
	}
	value, err := record.ValueAndErr()
	return append([]byte{}, value...), err
}

func (s *Store) loadFinished(pass func(*ledger.Chunk) error) error {
	const chunkIDs = 10_000
	chunk := &ledger.Chunk{}
	s.finished = finishedKeys{}
	err := s.walkFinished(func(first uint64, ids []*mirrorv1.Done) error {
		s.finished.next = first
		for _, id := range ids {
			s.finished.add(id.GetWorkflowId())
			chunk.Finished = append(chunk.Finished, translate.ToFinished(id))
		}
		if len(chunk.Finished) < chunkIDs {
			return nil
		}
		full := chunk
		chunk = &ledger.Chunk{}
		return pass(full)
	})
	if err != nil || len(chunk.Finished) == 0 {
		return err
	}
	return pass(chunk)
}

// walk returns an iterator over the keys of one kind in the current generation.
func (s *Store) walk(kind byte) (*pebble.Iterator, error) {
	return s.db.NewIter(&pebble.IterOptions{LowerBound: prefix(kind, s.generation), UpperBound: prefix(kind, s.generation+1)})
}

// shared makes *term share its string with last if the two are equal, and returns *term.
func shared(term *cluster.Term, last cluster.Term) cluster.Term {
	if *term == last {
		*term = last
	}
	return *term
}
