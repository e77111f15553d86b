package cachesync

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/cluster/logentry"
	"github.com/understudy-ha/understudy/internal/loggroup"
)

// A preload copies a large payload to the stores and standbys before its commit, outside the order of the log. It changes no table and
// no rule of a commit: each node still stores the change before it acknowledges it, and only finds that the payload is there already. A node
// whose preload has failed gets the payload with the change.

// PreloadStore is a Store that can write a payload before the change that has it.
type PreloadStore interface {
	Store
	// Preload writes the next payload of a message. It is safe for concurrent use, and does not delay the other methods. discard removes the
	// payload unless a change has used it. An error leaves the store usable.
	Preload(messageID string, payload []byte) (discard func(), err error)
}

// PreloadPeers is Peers whose transport can carry a payload beside the stream to a standby.
type PreloadPeers interface {
	Peers
	// SendPreload passes header and the parts of the body to the peer's AcceptPreload, and returns when that has returned. The peer keeps the
	// payload until ctx ends.
	SendPreload(ctx context.Context, peer string, header PreloadHeader, body ...[]byte) error
}

// PreloadHeader describes a payload that a master sends before its commit. The body that follows is the payload without its excerpt.
type PreloadHeader struct {
	// ID is never 0.
	ID        uint64
	Term      cluster.Term
	MessageID string
	// Size is that of the whole payload.
	Size uint32
	// Excerpt is from the payload of the message's entry, whose position is Previous.
	Excerpt  logentry.Excerpt
	Previous cluster.Position
}

// preloaded is a payload that a standby holds.
type preloaded struct {
	messageID string
	payload   []byte
}

// Preload copies the payload of op to this node's store and to the standbys that commits wait for, so that the commit of op does not
// delay others. It returns when each has the payload or has failed, or when ctx or the term ends. The caller then commits op, and calls
// release once op is settled. The payload must not be modified.
func (r *Replicator) Preload(ctx context.Context, term cluster.Term, op cluster.Op) (release func()) {
	g, previous, lanes := r.preloadTargets(term, &op)
	if g == nil {
		return func() {}
	}
	header := PreloadHeader{ID: rand.Uint64() | 1, Term: term, MessageID: op.MessageID, Size: uint32(len(op.Payload))}
	if op.Kind == cluster.OpStepped && len(lanes) > 0 {
		header.Excerpt, header.Previous = loggroup.FindOriginal(op.Payload, previous.Payload), previous.Position
	}

	// Each copy has a goroutine, so that a disk that hangs does not keep the caller beyond the term.
	held, end := context.WithCancel(ctx)
	copied := make(chan struct{}, 1+len(lanes))
	var holders sync.WaitGroup
	hold := func(preload func() (discard func())) {
		holders.Go(func() {
			discard := preload()
			copied <- struct{}{}
			<-held.Done()
			discard()
		})
	}
	hold(func() func() { return r.preloadStore(op.MessageID, op.Payload) })
	for peer, lane := range lanes {
		hold(func() func() { return r.preloadStandby(held, peer, lane, header, op.Payload) })
	}
	for range cap(copied) {
		select {
		case <-copied:
		case <-ctx.Done():
		case <-g.ctx.Done():
		}
	}
	return func() {
		end()
		holders.Wait()
	}
}

// preloadTargets returns the state of the term, the entry that op changes, and the streams that get a preload, by peer. The state is nil if
// a commit would not write op now.
func (r *Replicator) preloadTargets(term cluster.Term, op *cluster.Op) (g *masterState, previous cluster.Entry, lanes map[string]*lane) {
	r.mu.Lock()
	defer r.mu.Unlock()
	g = r.masterState
	if g == nil || g.stage < leading || g.term != term || r.journal.fault() != nil {
		return nil, previous, nil
	}
	decided := *op
	if decided.Time.IsZero() {
		decided.Time = time.Now()
	}
	if verdict, _ := r.table.Decide(&decided); verdict != ledger.Accept {
		return nil, previous, nil
	}
	previous, _ = r.table.Entry(op.MessageID)
	if _, carries := r.peers.(PreloadPeers); !carries || r.config.Mode != Sync {
		return g, previous, nil
	}
	lanes = map[string]*lane{}
	for peer, k := range g.links {
		if k.set.counts() && k.followsLocked() && k.stream.preloads != nil && !k.stream.closing {
			lanes[peer] = k.stream
		}
	}
	return g, previous, lanes
}

// preloadStore writes a payload to this node's store, if that supports it.
func (r *Replicator) preloadStore(messageID string, payload []byte) (discard func()) {
	store, supports := r.journal.store.(PreloadStore)
	if !supports {
		return func() {}
	}
	discard, err := store.Preload(messageID, payload)
	if err != nil {
		r.log.Debug("mirror: could not write a payload before its commit", "error", err)
		return func() {}
	}
	return discard
}

// preloadStandby sends a payload to the standby of a stream. It gives up when ctx or the stream ends, or when a batch of that size would
// be overdue.
func (r *Replicator) preloadStandby(ctx context.Context, peer string, lane *lane, header PreloadHeader, payload []byte) (discard func()) {
	kept, drop := context.WithCancel(lane.ctx)
	stop := context.AfterFunc(ctx, drop)
	overdue := time.AfterFunc(patience(r.config.LagTimeout, len(payload)), drop)
	excerpt := header.Excerpt
	before, after := payload[:excerpt.At], payload[excerpt.At+excerpt.Length:]
	err := r.peers.(PreloadPeers).SendPreload(kept, peer, header, before, after) //nolint:contextcheck // it outlives ctx until discard
	wanted, inTime := stop(), overdue.Stop()
	if err != nil || !wanted || !inTime {
		r.log.Debug("mirror: could not send a payload before its commit", "peer", peer, "error", err)
		drop()
		return func() {}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	lane.preloads[header.ID] = preloaded{messageID: header.MessageID, payload: payload}
	return func() {
		r.mu.Lock()
		delete(lane.preloads, header.ID)
		r.mu.Unlock()
		drop()
	}
}

// withoutPreloaded returns the groups of a batch, and Batch.Preloaded. A large change is alone in its batch. Each preload is used once.
func (l *lane) withoutPreloaded(groups []*loggroup.Group) ([]*loggroup.Group, uint64) {
	if len(l.preloads) == 0 || len(groups) != 1 || len(groups[0].Entries()) != 1 {
		return groups, 0
	}
	change := groups[0].Entries()[0]
	for id, p := range l.preloads {
		if p.messageID == change.Op.MessageID && len(p.payload) > 0 && bytes.Equal(p.payload, change.Op.Payload) {
			delete(l.preloads, id)
			change.Op.Payload, change.Excerpt = []byte{}, logentry.Excerpt{}
			return []*loggroup.Group{loggroup.Of(change)}, id
		}
	}
	return groups, 0
}

// AcceptPreload reads a payload from the master that this node follows, and writes it to the store. The current session keeps the payload
// until release is called.
func (r *Replicator) AcceptPreload(header PreloadHeader, body io.Reader) (release func(), err error) {
	s, previous, err := r.sessionForPreload(header)
	if err != nil {
		return nil, err
	}
	payload, err := header.read(body, previous)
	if err != nil {
		return nil, err
	}
	discard := r.preloadStore(header.MessageID, payload)
	r.mu.Lock()
	defer r.mu.Unlock()
	s.preloads[header.ID] = payload
	return func() {
		r.mu.Lock()
		delete(s.preloads, header.ID)
		r.mu.Unlock()
		discard()
	}, nil
}

// sessionForPreload returns the session of the header's term, and the payload that its excerpt is from.
func (r *Replicator) sessionForPreload(header PreloadHeader) (s *Session, previous []byte, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s = r.following.session
	if s == nil || s.hello.Term != header.Term {
		return nil, nil, fmt.Errorf("a preload of term %v, which this node does not follow", header.Term)
	}
	entry, _ := r.table.Entry(header.MessageID)
	if header.Excerpt.Length > 0 && entry.Position != header.Previous {
		return nil, nil, fmt.Errorf("a preload refers to its message at %v, and this node has it at %v", header.Previous, entry.Position)
	}
	return s, entry.Payload, s.currentLocked()
}

// read returns the payload, made of the body and the excerpt of the previous payload.
func (h PreloadHeader) read(body io.Reader, previous []byte) ([]byte, error) {
	at, from, length := uint64(h.Excerpt.At), uint64(h.Excerpt.From), uint64(h.Excerpt.Length)
	if h.Size > ledger.MaxPayload || at+length > uint64(h.Size) || from+length > uint64(len(previous)) {
		return nil, errors.New("a preload is too large, or its excerpt is outside the payload")
	}
	excerpt := previous[from : from+length]
	if logentry.NewExcerpt(excerpt, int(at), int(from)) != h.Excerpt {
		return nil, errors.New("the excerpt of a preload differs from the payload that this node has")
	}
	payload := make([]byte, h.Size)
	copy(payload[at:], excerpt)
	for _, part := range [...][]byte{payload[:at], payload[at+length:]} {
		if _, err := io.ReadFull(body, part); err != nil {
			return nil, fmt.Errorf("read a preload: %w", err)
		}
	}
	return payload, nil
}

// withPreloadedLocked returns the groups of a batch with their whole payloads. If the preload is no longer there, the stream ends, and
// the next one carries the payload.
func (s *Session) withPreloadedLocked(b *Batch) ([]*loggroup.Group, error) {
	if b.Preloaded == 0 {
		return b.Groups, nil
	}
	payload, found := s.preloads[b.Preloaded]
	if !found {
		return nil, errors.New("a batch names a preload that this node does not have")
	}
	if len(b.Groups) != 1 || len(b.Groups[0].Entries()) != 1 {
		return nil, errors.New("a batch that names a preload must have one change")
	}
	change := b.Groups[0].Entries()[0]
	change.Op.Payload = payload
	return []*loggroup.Group{loggroup.Of(change)}, nil
}
