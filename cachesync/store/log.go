package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/cockroachdb/pebble/v2"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/cachesync/translate"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/clusterproto"
	"github.com/understudy-ha/understudy/internal/loggroup"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// defaultLogBytes bounds the time that a checkpoint and a recovery take.
const defaultLogBytes = 16 << 20

// logRange returns the bounds of the keys of the log. They follow the payloads, whose ids are UTF-8 and never contain the byte 0xff. A
// version up to 0.5.0 therefore finds a payload without a message and refuses the store. It would ignore keys of a new kind, and lose commits.
func logRange(generation uint64) (first, end []byte) {
	return append(prefix(keyPayload, generation), 0xff), prefix(keyPayload, generation+1)
}

// SetGrouping sets whether the store may have the records of format version 6: the log, and blocks of finished ids. Turning it off converts
// those records, so that an older version can open the store. A store that was just opened reads them, but writes none.
//
// It may be called after Load, from any goroutine.
func (s *Store) SetGrouping(on bool) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.isClosed {
		return fmt.Errorf("the mirror's store %s is closed", s.path)
	}
	s.grouping = on
	if on {
		return nil
	}
	if err := s.checkpoint(); err != nil {
		return err
	}
	return s.splitBlocks()
}

// appendLog writes changes as one record for each of their terms.
func (s *Store) appendLog(changes []ledger.Change) error {
	batch := s.db.NewBatch()
	defer batch.Close()
	for len(changes) > 0 {
		first := changes[0].Position
		for len(changes) > 0 && changes[0].Position.Term == first.Term {
			s.packer.Add(&changes[0].Op, changes[0].Excerpt)
			changes = changes[1:]
		}
		value, err := (&mirrorv1.StoredGroup{First: first.Proto(), Group: s.packer.Pack()}).MarshalVT()
		if err != nil {
			return err
		}
		key, _ := logRange(s.generation)
		if err := batch.Set(binary.BigEndian.AppendUint64(key, first.Index), value, nil); err != nil {
			return err
		}
	}
	s.hasLog = true
	return s.commit(batch, true)
}

// replayLog computes what the stored table lacks. It applies the log to a table with only those messages that the log changes.
func (s *Store) replayLog() error {
	s.pending = difference{}
	log, err := s.readLog()
	if err != nil || len(log) == 0 {
		return err
	}
	table, err := s.tableFor(log)
	if err != nil {
		return err
	}
	unchanged := s.entries - table.Len()
	for i := range log {
		if err := table.Apply(&log[i]); err != nil {
			return fmt.Errorf("its log: %w", err)
		}
		change := table.Changed(&log[i].Op)
		change.InFlight += unchanged
		change.Shares = nil // this table lacks the earlier ids
		s.pending.add(&change)
	}
	s.hasLog = true
	return nil
}

func (s *Store) readLog() (log []ledger.LogEntry, err error) {
	first, end := logRange(s.generation)
	records, err := s.db.NewIter(&pebble.IterOptions{LowerBound: first, UpperBound: end})
	if err != nil {
		return nil, err
	}
	defer records.Close()
	var expander loggroup.Expander
	for records.First(); records.Valid(); records.Next() {
		stored := &mirrorv1.StoredGroup{}
		if err := stored.UnmarshalVT(records.Value()); err != nil {
			return nil, fmt.Errorf("its log: %w", err)
		}
		entries, err := expander.Expand(stored.GetGroup(), clusterproto.ToPosition(stored.GetFirst()))
		if err != nil {
			return nil, err
		}
		log = append(log, entries...)
	}
	return log, records.Error()
}

// tableFor returns the part of the stored table that the log changes.
func (s *Store) tableFor(log []ledger.LogEntry) (*ledger.Table, error) {
	seals := &mirrorv1.Seals{}
	if _, err := s.read([]byte{keySeals}, seals); err != nil {
		return nil, err
	}
	part := ledger.Chunk{First: true, Last: true, Position: s.position, Seals: translate.ToSeals(seals, s.position)}
	ids := map[string]bool{}
	for i := range log {
		ids[log[i].Op.MessageID] = true
	}
	for id := range ids {
		entry, found, err := s.readMessage(id)
		if err != nil {
			return nil, err
		}
		if found {
			part.Entries = append(part.Entries, entry)
		}
	}
	return ledger.NewRestorer(ledger.Limits{DedupeCount: len(log), DedupeTime: math.MaxInt64}).Add(&part)
}

func (s *Store) readMessage(id string) (entry cluster.Entry, found bool, err error) {
	stored := &mirrorv1.Entry{}
	found, err = s.read(s.scratch.text(keyEntry, s.generation, id), stored)
	if err != nil || !found {
		return entry, false, err
	}
	payload, closer, err := s.db.Get(s.scratch.text(keyPayload, s.generation, id))
	if errors.Is(err, pebble.ErrNotFound) {
		return entry, false, fmt.Errorf("message %q has no payload", id)
	}
	if err != nil {
		return entry, false, err
	}
	defer closer.Close()
	stored.Payload = append([]byte{}, payload...)
	return clusterproto.ToEntry(stored), true, nil
}
