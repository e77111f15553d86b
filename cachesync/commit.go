package cachesync

import (
	"errors"
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/loggroup"
)

// Settle is the callback that receives the result of a change. It must not wait for another commit.
type Settle func(cluster.CommitResult, error)

// callerLimit is the most bytes that the caller of Commit, or the goroutine that received an acknowledgement, sends itself. This much fits
// into the send buffer of a new Linux connection (at least 46 KiB). A standby that has just stopped reading therefore blocks neither Commit
// nor the callbacks of the acknowledged changes.
const callerLimit = 32 << 10

// Commit queues one change and returns immediately, unless more than Config.Backlog bytes are waiting for the store or for an in-sync
// standby. Changes are applied in call order.
//
// settle, which may be nil, is called once, when the change is committed or refused; if quiet is set, only when it is refused. Callbacks
// run in log order, on any goroutine, possibly before Commit returns. A change that writes nothing, because the message is already in
// flight or done, is settled once the log entries that establish this are committed. While the store cannot write, new messages are refused
// with NoRoom, and changes to in-flight messages wait.
//
// A change with Op.More is sent to the standbys with the next change, or with the next heartbeat if none follows.
func (r *Replicator) Commit(term cluster.Term, op cluster.Op, quiet bool, settle Settle) {
	switch op.Kind {
	case cluster.OpElsewhere:
		r.refuse(settlement{settle, cluster.Invalid, errors.New("only the mirrors themselves write that a message was finished elsewhere")})
		return
	case cluster.OpReceived:
		if fault := r.journal.fault(); fault != nil {
			r.refuse(settlement{settle, cluster.NoRoom, fault})
			return
		}
	}
	more := op.More
	op.More = false // a hint for sending, which does not go into the log
	r.mu.Lock()
	g := r.leadingLocked(term)
	if g != nil {
		if op.Kind == cluster.OpHeld && op.Step == cluster.NotDelivered && g.sentElsewhere[op.MessageID] {
			op.Step = ""
		}
		r.settler.expectHelp(true)
		r.writeLocked(g, op, quiet, settle)
		r.settler.expectHelp(false)
		if !more {
			for _, k := range g.links {
				k.pumpLocked(false, callerLimit)
			}
		}
		r.flushJournalLocked(g, more)
	}
	r.mu.Unlock()
	if g != nil {
		r.settler.help()
		return
	}
	if settle == nil {
		return
	}
	r.refuse(settlement{settle, cluster.NotLeading, fmt.Errorf("%w: %v", ErrNotLeading, term)})
}

// refuse settles a change that was not written.
func (r *Replicator) refuse(refusal settlement) {
	if !r.settler.add(refusal) {
		refusal.give() // Run has ended, and the settler with it
	}
}

// flushJournalLocked starts writing the queued changes to this node's store, unless they will soon be sent to a standby that commits wait
// for, because a batch to it is unacknowledged or more changes follow. In that case pumpLocked starts the write when it sends them, so that
// master and standby write the same changes with one fsync each.
func (r *Replicator) flushJournalLocked(g *masterState, more bool) {
	for _, k := range g.links {
		if r.config.Mode == Sync && k.set.counts() && k.stream != nil && k.stream.ready && !k.stream.closing && (more || !k.underway.idle()) {
			return
		}
	}
	r.journal.goLocked()
}

// leadingLocked waits until the backlog has room and returns the state of the term. It returns nil if this node does not lead that term.
func (r *Replicator) leadingLocked(term cluster.Term) *masterState {
	g := r.masterState
	for g != nil && g.stage == leading && g.term == term && (g.owed > r.config.Backlog || r.journal.bytes > r.config.Backlog) {
		// The caller that has filled the backlog may be the only writer, so it starts the writes itself.
		r.journal.goLocked()
		for _, k := range g.links {
			k.wakeUp()
		}
		r.room.Wait()
		g = r.masterState
	}
	if g == nil || g.stage < leading || g.term != term {
		return nil
	}
	return g
}

// writeLocked validates a change against the table, appends it to table, log and journal if it is accepted, and queues its callback.
func (r *Replicator) writeLocked(g *masterState, op cluster.Op, quiet bool, settle Settle) {
	if op.Time.IsZero() {
		op.Time = time.Now()
	}
	op.Time = op.Time.UTC().Truncate(time.Millisecond) // the precision of the protocol, so that all tables are equal
	w := waiting{settle: settle, quiet: quiet, result: cluster.Committed}
	verdict, err := r.table.Decide(&op)
	switch verdict {
	case ledger.Accept:
		entry := ledger.LogEntry{Position: cluster.Position{Term: g.term, Index: r.table.Position().Index + 1}, Op: op}
		if op.Kind == cluster.OpStepped {
			entry.Excerpt = loggroup.FindOriginal(op.Payload, r.table.Payload(op.MessageID))
		}
		if err := r.table.Apply(&entry); err != nil {
			// Unreachable: Decide accepted the change, and there is no other writer.
			panic(fmt.Sprintf("cachesync: the ledger refuses what it has accepted: %v", err))
		}
		g.log.push(entry)
		r.journal.changedLocked(r.table, &entry)
	case ledger.InFlight:
	case ledger.DoneBefore:
		w.result = cluster.DoneBefore
	case ledger.Invalid:
		w.result, w.err = cluster.Invalid, err
	}
	w.index = r.table.Position().Index
	g.waiting.push(w)
	g.advanceLocked(r)
}

// waiting is a change that is not settled yet.
type waiting struct {
	index  uint64 // the change is settled when the log is committed up to here
	settle Settle
	quiet  bool
	result cluster.CommitResult
	err    error
}

// advanceLocked advances the commit index to what this node's store and every standby that commits wait for have, and settles those
// changes. It drops the log entries that no link needs, and wakes the callers that wait for room in the backlog.
func (g *masterState) advanceLocked(r *Replicator) {
	committed, owed, needed := g.durableLocked(r), g.log.last(), g.log.last()
	for _, k := range g.links {
		counts := k.set.counts()
		switch {
		case counts && !k.progress.behind && !k.pulse.processEnded:
			needed = min(needed, k.progress.floor)
			// A disconnected standby does not make Commit block: when it reconnects, the master may first have to write the messages that
			// it adopts from this standby. In async mode it does block Commit, because nothing else bounds the log.
			if k.stream != nil || r.config.Mode == Async {
				owed = min(owed, k.progress.floor)
			}
		case k.stream == nil || k.stream.closing || k.progress.foreign: // no log is kept for it
		case k.progress.outrun(&g.log):
			k.outrunLocked()
		default:
			needed = min(needed, k.progress.floor)
		}
		if counts && r.config.Mode == Sync {
			committed = min(committed, k.progress.has)
		}
	}
	if g.shortLocked(r) || g.sets.effective.Version == 0 {
		// Nothing is committed with too few members, or before the term's first in-sync set, which excludes the old master, is effective.
		committed = g.committed
	}
	g.log.dropTo(needed)
	before := g.owed
	if g.owed = g.log.after(owed); g.owed < before {
		r.room.Broadcast()
	}
	if committed > g.committed {
		g.committed = committed
		r.movedLocked()
	}
	n := 0
	for _, w := range g.waiting.all() {
		if w.index > g.committed {
			break
		}
		// The callback of a quiet change is called only if the change is refused.
		if !w.quiet || w.result != cluster.Committed {
			r.settler.add(settlement{w.settle, w.result, w.err})
		}
		n++
	}
	g.waiting.drop(n)
}

// abandonLocked fails the uncommitted changes with NotLeading when the term ends.
func (g *masterState) abandonLocked(s *settler) {
	for _, w := range g.waiting.all() {
		s.add(settlement{w.settle, cluster.NotLeading, fmt.Errorf("%w: %v", ErrNotLeading, g.term)})
	}
	g.waiting.drop(g.waiting.len())
}
