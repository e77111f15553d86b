package cachesync

import (
	"errors"
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/cluster/generation"
)

var errSuperseded = errors.New("a newer stream of the same master has replaced this one")

// Session is the standby's end of a master's stream. Its methods are called by one goroutine.
type Session struct {
	r        *Replicator
	hello    Hello
	answer   Answer
	restorer *ledger.Restorer // collects the parts of a snapshot; nil between snapshots
	// answered is when this node acknowledged the last message, or a little earlier.
	answered time.Time
	// preloads has the payloads that the master has sent before their commits, by id. It is guarded by Replicator.mu.
	preloads map[uint64][]byte
}

// Accept answers a master's hello with a session, which replaces any older one, or with a *RefusedError if this node has seen a higher
// term. Once a term is accepted, all lower terms are refused, and this node stops leading a lower one. With a store the accepted term is on
// disk before Accept returns; while the store cannot write, every hello that needs a write is refused.
func (r *Replicator) Accept(hello Hello) (*Session, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.acceptableLocked(hello); err != nil {
		return nil, err
	}
	r.refusedLocked(r.masterState, hello.Term, hello.Node)
	if r.promise.Term != hello.Term {
		r.promise.Term = hello.Term
		r.journal.promisedLocked(r.promise)
	}
	// The position in the answer must be on disk, too. The previous session may still add to the table while this one waits.
	for r.journal.written < r.journal.queued {
		fault := r.journal.fault()
		if fault == nil {
			fault = r.journal.awaitLocked(r.journal.queued)
		}
		switch {
		case r.journal.failed != nil:
			return nil, r.journal.failed
		case fault != nil:
			// Refuse instead of keeping the master waiting; it will connect again.
			return nil, &RefusedError{Peer: r.config.NodeID, Reason: fault.Error()}
		}
	}
	if err := r.acceptableLocked(hello); err != nil {
		return nil, err // awaitLocked has released the lock
	}
	if r.following.term != hello.Term {
		r.following = following{master: hello.Node, term: hello.Term, complete: r.following.complete}
	}
	s := &Session{r: r, hello: hello, answer: Answer{Position: r.table.Position(), Record: r.promise.Record}, answered: r.now()}
	s.preloads = map[uint64][]byte{}
	s.answer.Summary = r.summaryLocked()
	s.answer.Tail, s.answer.TakesTail = r.tail.between(hello.Position, s.answer.Position), true
	r.following.session = s
	r.publishLocked()
	return s, nil
}

// SetExcluded sets whether this node is outside the cluster. An excluded node cannot take over, so its copy must not count: it keeps its
// table and refuses every master, which then treats it like a node that is down.
func (r *Replicator) SetExcluded(excluded bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.excluded = excluded
}

const notMember = "it is not a member of the cluster"

// acceptableLocked returns why a hello cannot be accepted, or nil.
func (r *Replicator) acceptableLocked(hello Hello) error {
	switch {
	case r.closed:
		return ErrClosed
	case r.barred.ignores(hello.Node) || r.awaitsVerdictLocked(hello):
		return errIgnored
	case hello.Term.IsZero() || hello.Node == "":
		return &RefusedError{Peer: r.config.NodeID, Reason: "the hello has no term or no node id"}
	case hello.Node == r.config.NodeID:
		return &RefusedError{Peer: r.config.NodeID, Reason: "the hello has this node's own id " + hello.Node + ": give one of them another node.id"}
	case hello.Term.Node != hello.Node:
		return &RefusedError{Peer: r.config.NodeID, Reason: fmt.Sprintf("term %v is not one of node %s", hello.Term, hello.Node)}
	case hello.Term.Less(r.promise.Term):
		return &RefusedError{Peer: r.config.NodeID, Term: r.promise.Term}
	case r.excluded:
		return &RefusedError{Peer: r.config.NodeID, Reason: notMember}
	case r.barred.bars(hello.Node):
		return &RefusedError{Peer: r.config.NodeID, Reason: barredMaster}
	case r.holdsOutLocked(hello):
		return &RefusedError{Peer: r.config.NodeID, Reason: "only its mirror has had messages since the two diverged", Precedes: true}
	}
	if g := generation.Of(hello.Term.Number); r.admit != nil && g > generation.Of(r.promise.Term.Number) {
		if err := r.admit(g); err != nil {
			return &RefusedError{Peer: r.config.NodeID, Reason: err.Error()}
		}
	}
	return nil
}

// Answer is the reply to the master's hello: this node's position when the session began, and the last in-sync set that it knew. Only the
// session has changed the table since.
func (s *Session) Answer() Answer { return s.answer }

// noteContactLocked notes a message from the master. The message may have waited in a buffer, so it proves only that the master was alive after
// this node's previous acknowledgement.
func (s *Session) noteContactLocked() {
	s.r.following.heard = s.answered
	s.answered = s.r.now()
}

// Chunk receives one chunk of a snapshot, and returns the position to acknowledge. With the last chunk the snapshot replaces the table,
// which discards any changes that this node had after the seal of their term.
func (s *Session) Chunk(c *ledger.Chunk) (cluster.Position, error) {
	// The parts are put together outside the lock.
	if c.First || s.restorer == nil {
		s.restorer = ledger.NewRestorer(s.r.config.Limits)
	}
	table, err := s.restorer.Add(c)
	if err != nil {
		return cluster.Position{}, err
	}
	s.r.mu.Lock()
	defer s.r.mu.Unlock()
	if err := s.currentLocked(); err != nil {
		return cluster.Position{}, err
	}
	if table != nil {
		if table.Position().Term != s.hello.Term {
			return cluster.Position{}, fmt.Errorf("the snapshot's position %v is not of the master's term %v", table.Position(), s.hello.Term)
		}
		s.restorer = nil
		s.r.table = table
		s.r.movedLocked()
	}
	s.r.journal.partLocked(c)
	return s.storedLocked()
}

// storedLocked waits until the message just applied is in the store, and returns the position to acknowledge.
func (s *Session) storedLocked() (cluster.Position, error) {
	position := s.r.table.Position()
	if err := s.r.journal.awaitLocked(s.r.journal.queued); err != nil {
		return cluster.Position{}, err
	}
	s.noteContactLocked()
	return position, nil
}

// Batch applies log entries, and returns the position to acknowledge. After an error the stream must end. The master then connects again
// and sends the same entries, or a snapshot once it has left this node out of the in-sync set.
func (s *Session) Batch(b *Batch) (cluster.Position, error) {
	s.r.mu.Lock()
	defer s.r.mu.Unlock()
	if err := s.currentLocked(); err != nil {
		return cluster.Position{}, err
	}
	if len(b.Tail) > 0 {
		if err := s.r.applyLocked(asGroups(b.Tail), s.answer.Position.Term); err != nil {
			return cluster.Position{}, err
		}
		return s.storedLocked()
	}
	groups, err := s.withPreloadedLocked(b)
	if err != nil {
		return cluster.Position{}, err
	}
	if err := s.r.applyLocked(append(asGroups(b.Entries), groups...), s.hello.Term); err != nil {
		return cluster.Position{}, err
	}
	s.r.tail.log.dropTo(b.Committed.Index)
	if b.Record != nil {
		if err := s.recordLocked(*b.Record); err != nil {
			return cluster.Position{}, err
		}
	}
	answered := s.answered
	position, err := s.storedLocked()
	if err == nil && b.Member {
		s.r.following.complete = answered
	}
	return position, err
}

// recordLocked stores an in-sync set received from the master.
func (s *Session) recordLocked(record Record) error {
	if record.Term != s.hello.Term || !record.Has(s.hello.Node) {
		return fmt.Errorf("the in-sync set %v is not one of the master of term %v", record, s.hello.Term)
	}
	if !s.r.promise.Record.Less(record) {
		return nil // sent again after the stream had broken
	}
	s.r.promise.Record = record
	s.r.journal.promisedLocked(s.r.promise)
	s.r.publishLocked()
	return nil
}

// currentLocked fails if another stream has replaced this one, the node is excluded, or its master is barred.
func (s *Session) currentLocked() error {
	switch {
	case s.r.excluded:
		return &RefusedError{Peer: s.r.config.NodeID, Reason: notMember}
	case s.r.barred.ignores(s.hello.Node):
		return errIgnored
	case s.r.barred.bars(s.hello.Node):
		return &RefusedError{Peer: s.r.config.NodeID, Reason: barredMaster}
	case s.r.following.session == s:
		return nil
	case s.r.closed:
		return ErrClosed
	case s.hello.Term.Less(s.r.promise.Term):
		return &RefusedError{Peer: s.r.config.NodeID, Term: s.r.promise.Term}
	}
	return errSuperseded
}

// Close records that the stream has ended.
func (s *Session) Close() {
	s.r.mu.Lock()
	defer s.r.mu.Unlock()
	if s.r.following.session == s {
		s.r.following.session = nil
	}
}

// Offer returns a snapshot for the master whose hello this node has accepted. With beyond, the master's log, the snapshot has only what
// this node has written outside that log.
func (r *Replicator) Offer(hello Hello, beyond *ledger.Log) (*ledger.Snapshot, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.barred.ignores(hello.Node):
		return nil, errIgnored
	case hello.Term.Less(r.promise.Term):
		return nil, &RefusedError{Peer: r.config.NodeID, Term: r.promise.Term}
	case hello.Term != r.promise.Term || r.masterState != nil:
		return nil, &RefusedError{Peer: r.config.NodeID, Reason: "the table is only given to a node that has said hello with the same term"}
	}
	snapshot := r.table.Snapshot()
	if beyond != nil {
		snapshot = snapshot.Beyond(*beyond)
	}
	return snapshot, nil
}
