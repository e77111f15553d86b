package cachesync

import (
	"errors"
	"fmt"
	"runtime"
	"time"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// Settle is told the fate of a change. It must not wait for another commit.
type Settle func(cluster.CommitResult, error)

// callerLimit is how much a caller of Commit, or the goroutine that has received an acknowledgement, sends itself, when the line is idle.
// It fits into the send buffer that Linux gives a new connection (at least 46 KiB), so that they do not wait for a peer that
// has just stopped: neither a put nor the answers to those that the acknowledgement has committed.
const callerLimit = 32 << 10

// Commit queues one change and returns at once, unless more than Config.Backlog waits for a standby in sync. Changes are
// applied in the order of the calls. settle is called once, from any goroutine and maybe before Commit returns, in
// the order of the log, when the change is committed or refused; with quiet only if it is refused, and it may be nil.
// A change that writes nothing (the message is in flight already, or was done before) is settled when that is
// committed. While the store can write nothing new messages are refused with NoRoom; changes of those in flight wait.
//
// A change with Op.More goes to the standbys together with the next one; if none follows, with the next sign of life.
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
	op.More = false // it is no part of the change
	r.mu.Lock()
	g := r.leadingLocked(term)
	if g != nil {
		r.settler.expectHelp(true)
		r.writeLocked(g, op, quiet, settle)
		r.settler.expectHelp(false)
		if !more {
			for _, k := range g.links {
				k.pumpLocked(false, callerLimit)
			}
		}
		r.writeOnLocked(g, more)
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

// refuse answers a change that was not written.
func (r *Replicator) refuse(refusal settlement) {
	if !r.settler.add(refusal) {
		refusal.give() // Run has ended, and the settler with it
	}
}

// writeOnLocked has what has gathered for the store written, unless a batch is under way to a standby that counts, or
// more follows: then it is written when the next one is sent, so that what is committed together is written together, here and
// there.
func (r *Replicator) writeOnLocked(g *reign, more bool) {
	if g.gathering > 0 {
		return
	}
	for _, k := range g.links {
		if r.config.Mode == Sync && k.set.counts() && k.stream != nil && k.stream.ready && !k.stream.farewell && (more || !k.underway.idle()) {
			return
		}
	}
	r.journal.goLocked()
}

// gathers reports whether commits cost an fsync here and at the standbys.
func (r *Replicator) gathers() bool { return r.journal.store != nil && r.config.Mode == Sync }

// gatherLocked settles what is committed, with the lock released meanwhile, so that the callers that have waited for it go on. What they
// write at once then shares an fsync; else the first of them would have one for itself, and the others wait for two.
func (r *Replicator) gatherLocked(g *reign) {
	g.gathering++
	r.mu.Unlock()
	r.settler.help()
	runtime.Gosched()
	r.mu.Lock()
	if g.gathering--; g.gathering > 0 {
		return
	}
	if r.reign != g {
		r.journal.goLocked()
		return
	}
	for _, k := range g.links {
		k.pumpLocked(false, callerLimit)
	}
	if r.journal.written < r.journal.queued {
		r.writeOnLocked(g, false)
	}
}

// settleWritten follows a write to the store.
func (r *Replicator) settleWritten() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if g := r.reign; g != nil && g.stage == leading && r.gathers() {
		r.gatherLocked(g)
		return
	}
	r.mu.Unlock()
	r.settler.help()
	r.mu.Lock()
}

// leadingLocked returns the reign of a term once its backlog has room, or nil if this node does not lead in that term.
func (r *Replicator) leadingLocked(term cluster.Term) *reign {
	g := r.reign
	for g != nil && g.stage == leading && g.term == term && (g.owed > r.config.Backlog || r.journal.bytes > r.config.Backlog) {
		// The caller that has filled the backlog may be the only writer, so it starts the writes itself.
		r.journal.goLocked()
		for _, k := range g.links {
			k.wakeUp()
		}
		r.room.Wait()
		g = r.reign
	}
	if g == nil || g.stage < leading || g.term != term {
		return nil
	}
	return g
}

// writeLocked decides on an operation, writes it and wakes the links.
func (r *Replicator) writeLocked(g *reign, op cluster.Op, quiet bool, settle Settle) {
	if op.Time.IsZero() {
		op.Time = time.Now()
	}
	op.Time = op.Time.UTC().Truncate(time.Millisecond) // as the standbys hear it
	w := waiting{settle: settle, quiet: quiet, result: cluster.Committed}
	verdict, err := r.table.Decide(&op)
	switch verdict {
	case ledger.Accept:
		entry := ledger.LogEntry{Position: cluster.Position{Term: g.term, Index: r.table.Position().Index + 1}, Op: op}
		if err := r.table.Apply(&entry); err != nil {
			// Decide has accepted it and this is the only writer.
			panic(fmt.Sprintf("cachesync: the ledger refuses what it has accepted: %v", err))
		}
		g.log.push(entry)
		r.journal.changedLocked(r.table, &entry.Op)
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
	index  uint64 // of the log entry that must be committed before
	settle Settle
	quiet  bool
	result cluster.CommitResult
	err    error
}

// advanceLocked commits what this node's store and every standby that counts have, and drops from the log what no link needs any more.
func (g *reign) advanceLocked(r *Replicator) {
	committed, owed, needed := g.durableLocked(r), g.log.last(), g.log.last()
	for _, k := range g.links {
		counts := k.set.counts()
		switch {
		case counts && !k.progress.behind && !k.pulse.processEnded:
			needed = min(needed, k.progress.floor)
			// A standby that is away takes nothing, and when it comes back it may have messages to hand over first. But in async mode it
			// is all that bounds the log.
			if k.stream != nil || r.config.Mode == Async {
				owed = min(owed, k.progress.floor)
			}
		case k.stream == nil || k.stream.farewell || k.progress.foreign:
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
		// The first set of a term leaves out the master of the term before, which must not take itself for a member any more.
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
		// A quiet change is answered only if it is refused.
		if !w.quiet || w.result != cluster.Committed {
			r.settler.add(settlement{w.settle, w.result, w.err})
		}
		n++
	}
	g.waiting.drop(n)
}

// abandonLocked refuses what is not committed.
func (g *reign) abandonLocked(s *settler) {
	for _, w := range g.waiting.all() {
		s.add(settlement{w.settle, cluster.NotLeading, fmt.Errorf("%w: %v", ErrNotLeading, g.term)})
	}
	g.waiting.drop(g.waiting.len())
}
