package cachesync_test

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/loggroup"
)

// memStream is both ends of a stream.
type memStream struct {
	net      *network
	to       string
	position cluster.Position // that was acknowledged last
	ctx      context.Context
	requests chan any
	acks     chan cluster.Position
	failed   chan error
}

// serve is the standby's end.
func (s *memStream) serve(session *cachesync.Session, cancel context.CancelFunc, from, to string) {
	defer cancel()
	defer session.Close()
	for {
		var request any
		select {
		case request = <-s.requests:
		case <-s.ctx.Done():
			s.failed <- errors.New("broken")
			s.straggle(session)
			return
		}
		early := s.mutate(request)
		if early {
			s.acks <- s.ahead(request)
		}
		if s.net.pass(s.ctx, from, to) != nil {
			s.failed <- errors.New("broken")
			s.straggle(session, request)
			return
		}
		position, err := s.take(session, request)
		if err != nil {
			var refused *cachesync.RefusedError
			if s.net.mutant == acceptOldTerm && errors.As(err, &refused) && !refused.Term.IsZero() {
				s.acks <- s.ahead(request)
				continue
			}
			s.failed <- err
			return
		}
		if s.net.pass(s.ctx, to, from) != nil {
			s.failed <- errors.New("broken")
			s.straggle(session)
			return
		}
		s.position = position
		if !early {
			s.acks <- position
		}
	}
}

// take gives a message to the standby.
func (s *memStream) take(session *cachesync.Session, request any) (cluster.Position, error) {
	switch message := request.(type) {
	case *ledger.Chunk:
		return session.Chunk(message)
	case *cachesync.Batch:
		s.net.mu.Lock()
		unknown := s.net.unknown
		s.net.mu.Unlock()
		if slices.ContainsFunc(entriesOf(message), func(e ledger.LogEntry) bool { return unknown != "" && e.Op.MessageID == unknown }) {
			return cluster.Position{}, errors.New("unknown kind of operation")
		}
		return session.Batch(message)
	}
	return cluster.Position{}, errors.New("no such message")
}

// straggle delivers what was on its way when the stream broke: those that are given, and what was sent after them. Nobody hears
// the answers.
func (s *memStream) straggle(session *cachesync.Session, requests ...any) {
	if !s.net.stragglers {
		return
	}
	s.net.mu.Lock()
	late := time.Duration(s.net.random.Int64N(int64(8 * s.net.delay)))
	s.net.mu.Unlock()
	time.Sleep(late)
	for len(s.requests) > 0 {
		requests = append(requests, <-s.requests)
	}
	for _, request := range requests {
		_, _ = s.take(session, request) // it is refused if another stream has taken the place of this one
	}
}

// ahead is the position that the standby will have when it has a message, if it takes it.
func (s *memStream) ahead(request any) cluster.Position {
	position := s.position
	if batch, ok := request.(*cachesync.Batch); ok {
		for _, e := range entriesOf(batch) {
			position = e.Position
		}
	}
	return position
}

// mutate breaks a rule, and reports whether the message is acknowledged before it has arrived.
func (s *memStream) mutate(request any) bool {
	batch, ok := request.(*cachesync.Batch)
	if ok && s.net.mutant == ackAhead {
		return len(entriesOf(batch)) > 0
	}
	if !ok || batch.Record == nil {
		return false
	}
	switch s.net.mutant {
	case dropRecords:
		if batch.Record.Version > 2 {
			batch.Record = nil
		}
	case commitEarly:
		return len(entriesOf(batch)) == 0
	}
	return false
}

func (s *memStream) send(request any) error {
	select {
	case s.requests <- request:
		return nil
	case <-s.ctx.Done():
		return io.EOF
	}
}

// SendChunk implements cachesync.Stream.
func (s *memStream) SendChunk(c *ledger.Chunk) error {
	s.net.chunks.Add(1)
	chunk := *c
	return s.send(&chunk)
}

// socketBytes is what the send buffer of a new TCP connection holds, on Linux and Ethernet.
const socketBytes = 46 << 10

func entriesOf(b *cachesync.Batch) []ledger.LogEntry {
	return loggroup.AppendEntries(slices.Clone(b.Entries), b.Groups)
}

// throughWire returns the log of a batch as a standby receives it.
func throughWire(b *cachesync.Batch) (groups []*loggroup.Group, entries []ledger.LogEntry) {
	for _, sent := range b.Groups {
		group, err := loggroup.Expand(sent.Packed(), sent.First())
		if err != nil {
			panic(err)
		}
		groups = append(groups, group)
	}
	for _, e := range b.Entries {
		entries = append(entries, ledger.LogEntry{Position: e.Position, Op: e.Op})
	}
	return groups, entries
}

// SendBatch implements cachesync.Stream.
func (s *memStream) SendBatch(b *cachesync.Batch) error {
	batch := *b
	batch.Groups, batch.Entries = throughWire(b)
	s.net.groups.Add(int64(len(b.Groups)))
	if b.Preloaded != 0 {
		s.net.preloaded.Add(1)
	}
	size := 0
	for _, e := range entriesOf(b) {
		size += e.Size()
	}
	s.net.mu.Lock()
	stuck := s.net.stopped[s.to] && size > socketBytes
	s.net.mu.Unlock()
	if stuck {
		<-s.ctx.Done()
		return io.EOF
	}
	if b.Record != nil {
		record := *b.Record
		batch.Record = &record
	}
	err := s.send(&batch)
	select {
	case over := <-s.net.stalls:
		<-over
	default:
	}
	return err
}

// ReceiveAck implements cachesync.Stream.
func (s *memStream) ReceiveAck() (cluster.Position, error) {
	select {
	case position := <-s.acks:
		return position, nil
	case err := <-s.failed:
		return cluster.Position{}, err
	}
}
