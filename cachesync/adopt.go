package cachesync

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/cluster/entryops"
	"github.com/understudy-ha/understudy/internal/cluster/logentry"
)

// Adoption. A former master that ran in isolation has a diverged log: it may hold messages that no other node has, namely those received
// after the seal of its term. Before a snapshot replaces that node's table, the new master adopts these messages by writing them to its own
// log. The new master already has the messages received before the seal, and ignores the former master's later progress on them, with one
// exception: a message that the former master was producing is marked as a possible duplicate, because a receiver may have it.
// That also holds if the new master has recorded a produce of its own: its host takes that record back after a refusal, and must get the report.
//
// Receptions that were never committed are left out; see uncommitted.go. Each adopted message gets a cluster.AdoptedNote, because it may
// be older than what has been delivered meanwhile.

// Adopted calls taken with the messages adopted from returning nodes since Lead returned, each once and after its note, until ctx
// ends. It also reports messages that were already in flight here and that a returning node made possible duplicates. All reported messages
// are committed and in flight.
func (r *Replicator) Adopted(ctx context.Context, taken func([]cluster.Entry)) error {
	for {
		if entries := r.adopted.take(); len(entries) > 0 {
			taken(entries)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-r.adopted.added:
		}
	}
}

// adopt fetches what a standby has written on a diverged log, and then takes a new snapshot for the standby. After an error the standby's
// table is unchanged. During the fetch the standby still receives in-sync sets, because commits may be blocked until it acknowledges a set
// that excludes it.
func (k *link) adopt(ctx context.Context, stream Stream, batch *Batch, position cluster.Position) error {
	k.r.mu.Lock()
	offering, foreign := k.newOffering(), k.progress.foreign
	k.r.mu.Unlock()
	if !foreign {
		return nil
	}
	pulling, cancel := context.WithCancel(ctx)
	var puller sync.WaitGroup
	defer puller.Wait()
	defer cancel()
	var count int
	pulled := make(chan error, 1)
	puller.Go(func() {
		var err error
		count, err = k.pullBeyond(pulling, offering)
		if err == nil {
			err = k.conclude(offering, position)
		}
		pulled <- err
	})
	if err := k.attend(ctx, stream, batch, pulled); err != nil {
		return fmt.Errorf("take the messages that only %s holds: %w", k.peer, err)
	}
	if count > 0 {
		k.r.log.Warn("mirror: a node has come back with messages that only it held, they are taken over",
			"peer", k.peer, "messages", count, "position", position.String())
	}
	offering.logLeftOut(k.r.log)
	k.r.mu.Lock()
	defer k.r.mu.Unlock()
	k.noteReturnLocked()
	k.progress.foreign = false
	k.snapshotLocked()
	return nil
}

// attend sends only heartbeats and in-sync sets until it receives from done.
func (k *link) attend(ctx context.Context, stream Stream, batch *Batch, done <-chan error) error {
	life := time.NewTicker(k.r.config.LagTimeout / 4)
	defer life.Stop()
	for due := false; ; {
		k.r.mu.Lock()
		send := k.underway.hasRoom() && (due || k.setDueLocked())
		if send {
			k.fillLocked(batch)
			k.noteSentLocked(0, batch)
		}
		k.r.mu.Unlock()
		if send {
			due = false
			if err := stream.SendBatch(batch); err != nil {
				return err
			}
		}
		select {
		case err := <-done:
			return err
		case <-k.wake:
		case <-life.C:
			due = true
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// pullBeyond adopts what the standby has outside this master's log, and returns the number of adopted messages.
func (k *link) pullBeyond(ctx context.Context, offering *offering) (int, error) {
	log := offering.log
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(k.r.config.LagTimeout, func() { cancel(errSilent) })
	defer silence.Stop()
	hello := Hello{Node: k.r.config.NodeID, Term: k.masterState.term}
	count := 0
	err := k.r.peers.Pull(ctx, k.peer, hello, &log, func(c *ledger.Chunk) error {
		silence.Stop() // writing the chunk may take longer than the timeout
		defer silence.Reset(k.r.config.LagTimeout)
		for i := range c.Entries {
			taken, err := k.r.adoptEntry(k.masterState.term, offering, &c.Entries[i])
			if err != nil {
				return err
			}
			if taken {
				count++
			}
		}
		offering.sort(k.r, c.Finished)
		return nil
	})
	if cause := context.Cause(ctx); err != nil && cause != nil {
		err = cause
	}
	return count, err
}

// adoptEntry writes the changes that newsLocked returns for one of the standby's in-flight messages, and reports whether the message itself
// was adopted. The changes need not be committed before the standby's table is replaced, because the replacing snapshot contains them.
// They are one group, so that no crash leaves a node with the payload but without its step, its hold or its possible-duplicate mark.
func (r *Replicator) adoptEntry(term cluster.Term, o *offering, e *cluster.Entry) (taken bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	g := r.leadingLocked(term)
	if g == nil {
		return false, errTermEnded
	}
	g.inquiry.examineEntry(o.found.Peer, e)
	ops, taken, err := r.newsLocked(g, o, e)
	if len(ops) == 0 {
		return false, err
	}
	reported, index := []string{e.MessageID}, r.table.Position().Index+1
	if taken {
		reported = []string{cluster.NoteMemo(e.MessageID, cluster.AdoptedNote), e.MessageID}
	}
	r.writeOwnLocked(g, func(outcomes []logentry.Outcome) {
		if outcomes[len(outcomes)-1].Result == cluster.Committed {
			r.notifyAdopted(g, index, reported...)
		}
	}, ops...)
	for _, other := range g.links {
		other.wakeUp()
	}
	r.journal.goLocked()
	return taken, nil
}

// newsLocked returns the changes to write for a message that is in flight on a diverged log: the whole message if it is new here (taken is
// true), or only the possible-duplicate mark if it is already in flight here.
func (r *Replicator) newsLocked(g *masterState, o *offering, e *cluster.Entry) (ops []cluster.Op, taken bool, err error) {
	o.inFlight[e.MessageID] = true
	if r.staysWithSourceLocked(g, o, e) {
		o.leftOut++
		return nil, false, nil
	}
	reportedBefore := g.sentElsewhere[e.MessageID]
	if e.PossibleDuplicate {
		g.sentElsewhere[e.MessageID] = true
	}
	if here, open := r.table.Entry(e.MessageID); open {
		if !e.PossibleDuplicate || (here.PossibleDuplicate && reportedBefore) {
			return nil, false, nil
		}
		here.PossibleDuplicate = true
		return adoptionOps(&here)[1:], false, nil
	}
	if e.PossibleDuplicate {
		o.repeatedLocked(r, e)
	}
	switch arrival, adopted := g.adoptions[e.MessageID]; {
	case adopted && arrival == e.Arrival:
		return nil, false, nil // it has been finished or released since
	case e.Arrival.Term.Node == o.found.Peer && o.log.Forgot(e.Arrival.Term):
		// The peer received the message as master, so possibly no other node ever had it.
		unsure := *e
		unsure.State, unsure.Reason = cluster.EntryHeld, reasonForgotten
		e = &unsure
	case o.log.Holds(e.Arrival):
		return nil, false, nil // it was already finished here
	}
	ops = adoptionOps(e)
	if verdict, err := r.table.Decide(&ops[0]); err != nil || verdict != ledger.Accept {
		return nil, false, err
	}
	g.adoptions[e.MessageID] = e.Arrival
	if e.WorkflowID != "" && e.State != cluster.EntryHeld {
		ops = slices.Insert(ops, 0, adoptedNote(o.log, e, ops[0].Time))
	}
	return ops, true, nil
}

// adoptedNote returns the change that creates the note of an adopted message. With the time of the reception and an earlier position, the
// note precedes its message in every snapshot.
func adoptedNote(log ledger.Log, e *cluster.Entry, received time.Time) cluster.Op {
	text := cluster.AdoptedLate
	if ends := log.Seals.Ends; len(ends) > 0 && ends[len(ends)-1].Term == e.Arrival.Term {
		text = log.Position.Term.String()
	}
	return cluster.Op{Kind: cluster.OpReceived, MessageID: cluster.NoteMemo(e.MessageID, cluster.AdoptedNote), Payload: []byte(text), Time: received}
}

// reasonForgotten is the reason for holding a message whose term is too old to determine whether the message was finished.
const reasonForgotten = "a master that was away for more than 256 masterships had it in flight, and nobody remembers whether it was finished since"

// exchangeLocked stores the table fetched from another node, atomically with the first entries of the term.
func (r *Replicator) exchangeLocked(g *masterState) {
	if g.exchange == nil {
		return
	}
	r.journal.replacing = true
	r.keepOwnLocked(g)
	r.journal.replacing = false
	r.journal.replacedLocked(r.table)
	g.exchange = nil
}

// keepOwnLocked adopts what this node itself had written on a diverged log, as it would for a returning node. The result of Lead includes
// these messages.
func (r *Replicator) keepOwnLocked(g *masterState) {
	messages, o := 0, offering{log: r.table.Log(), inFlight: map[string]bool{}, found: Elsewhere{Peer: r.config.NodeID}}
	for c := range g.exchange.own.Chunks(viewChunk) {
		for i := range c.Entries {
			ops, taken, _ := r.newsLocked(g, &o, &c.Entries[i])
			if taken {
				messages++
			}
			r.writeOwnLocked(g, nil, ops...)
		}
		o.sortLocked(r, c.Finished)
	}
	for _, op := range o.ops(r.config.Limits) {
		r.writeOwnLocked(g, nil, op)
	}
	o.logLeftOut(r.log)
	if messages > 0 || o.any() {
		r.log.Warn("mirror: this node had messages that the one from which it has taken the table had not; it keeps them", "messages", messages,
			"finished-inflight", len(o.found.InFlight), "finished-twice", o.found.TwiceCount, "finished-unknown", len(o.unknown))
	}
	if len(o.found.Twice) > 0 {
		r.log.Warn("mirror: messages were finished by two nodes: their receiver has perhaps got them twice", "message_ids", idsOf(o.found.Twice))
	}
}

// notifyAdopted queues entries for Adopted; index is that of their first adopted change. It skips entries that the result of this Lead or of
// the next one includes.
func (r *Replicator) notifyAdopted(g *masterState, index uint64, ids ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range ids {
		if e, found := r.table.Entry(id); found && r.masterState == g && !g.givenLocked(index) {
			r.adopted.add(e)
		}
	}
}

// adoptionOps returns the changes that recreate a message. Timestamps in the future, from a node whose clock was ahead, are clamped to now:
// they would expire finished ids from the dedupe window.
func adoptionOps(e *cluster.Entry) []cluster.Op {
	ops, now := entryops.Of(e), time.Now()
	for i := range ops {
		if ops[i].Time.After(now) {
			ops[i].Time = now
		}
	}
	return ops
}
