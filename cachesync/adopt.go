package cachesync

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// A node that was master on its own, and then was not, may hold messages that nobody else ever got: those that came
// in above the seal of its term. Before its table is replaced the new master takes them, as if they had come in now.
// What came in before the seal is the new master's already, whatever the other node has done with it since; but if that one was
// producing it, a receiver may have it, and it is marked.

// Adopted calls taken with the messages that were taken from returning nodes since Lead has returned, each once, until ctx
// ends; and with those that were in flight here before and are possible duplicates because of such a node. They are committed
// and in flight.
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

// adopt takes what a standby holds on a log of its own, and renews its snapshot. An error leaves the standby's table
// as it is. Meanwhile the standby goes on to hear what the in-sync set is: commits may wait until it knows that it is
// not in it.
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
	k.r.mu.Lock()
	defer k.r.mu.Unlock()
	k.progress.foreign = false
	k.snapshotLocked()
	return nil
}

// attend sends no more than signs of life and in-sync sets until done gives something.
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

// pullBeyond takes what is not on the log, and returns how many messages that were.
func (k *link) pullBeyond(ctx context.Context, offering *offering) (int, error) {
	log := offering.log
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(k.r.config.LagTimeout, func() { cancel(errSilent) })
	defer silence.Stop()
	hello := Hello{Node: k.r.config.NodeID, Term: k.reign.term}
	count := 0
	err := k.r.peers.Pull(ctx, k.peer, hello, &log, func(c *ledger.Chunk) error {
		silence.Stop() // writing it may take longer
		defer silence.Reset(k.r.config.LagTimeout)
		for i := range c.Entries {
			taken, err := k.r.adoptEntry(k.reign.term, offering, &c.Entries[i])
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

// adoptEntry writes what is news of one message that the standby has in flight, as if it had come in now, and reports whether
// that is the message itself. It need not be committed before the standby loses its own: the snapshot that takes the place of
// that has it.
func (r *Replicator) adoptEntry(term cluster.Term, o *offering, e *cluster.Entry) (taken bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	g := r.leadingLocked(term)
	if g == nil {
		return false, errReignEnd
	}
	ops, taken, err := r.newsLocked(o, e)
	if len(ops) == 0 {
		return false, err
	}
	id, index := e.MessageID, r.table.Position().Index+1
	for i := range ops[:len(ops)-1] {
		r.writeLocked(g, ops[i], true, nil)
	}
	r.writeLocked(g, ops[len(ops)-1], false, func(result cluster.CommitResult, _ error) {
		if result == cluster.Committed {
			r.tellAdopted(g, id, index)
		}
	})
	for _, other := range g.links {
		other.wakeUp()
	}
	r.journal.goLocked()
	return taken, nil
}

// newsLocked are the changes that bring here what is news of a message that is in flight on a log of its own: all of it, or
// that a receiver may have it.
func (r *Replicator) newsLocked(o *offering, e *cluster.Entry) (ops []cluster.Op, taken bool, err error) {
	o.inFlight[e.MessageID] = true
	if here, open := r.table.Entry(e.MessageID); open {
		if !e.PossibleDuplicate || here.PossibleDuplicate {
			return nil, false, nil
		}
		here.PossibleDuplicate = true
		return adoptionOps(&here)[1:], false, nil
	}
	if e.PossibleDuplicate {
		o.repeatedLocked(r, e)
	}
	switch {
	case e.Arrival.Term.Node == o.found.Peer && o.log.Forgot(e.Arrival.Term):
		// It was the master then, so perhaps nobody else has ever had it.
		unsure := *e
		unsure.State, unsure.Reason = cluster.EntryHeld, reasonForgotten
		e = &unsure
	case o.log.Holds(e.Arrival):
		return nil, false, nil // it has come to its end here
	}
	ops = adoptionOps(e)
	if verdict, err := r.table.Decide(&ops[0]); err != nil || verdict != ledger.Accept {
		return nil, false, err
	}
	return ops, true, nil
}

// reasonForgotten is why a message waits for an operator that was finished long ago, or never by anybody.
const reasonForgotten = "a master that was away for more than 256 masterships had it in flight, and nobody remembers whether it was finished since"

// exchangeLocked has the table that was taken from another node on disk, in one piece with the first entries of the term.
func (r *Replicator) exchangeLocked(g *reign) {
	if g.exchange == nil {
		return
	}
	r.journal.replacing = true
	r.keepOwnLocked(g)
	r.journal.replacing = false
	r.journal.replacedLocked(r.table)
	g.exchange = nil
}

// keepOwnLocked writes what this node had on a log of its own, as it would take it from another one. It is in what Lead
// returns.
func (r *Replicator) keepOwnLocked(g *reign) {
	messages, o := 0, offering{log: r.table.Log(), inFlight: map[string]bool{}, found: Elsewhere{Peer: r.config.NodeID}}
	for c := range g.exchange.own.Chunks(viewChunk) {
		for i := range c.Entries {
			ops, taken, _ := r.newsLocked(&o, &c.Entries[i])
			if taken {
				messages++
			}
			for _, op := range ops {
				r.writeLocked(g, op, true, nil)
			}
		}
		o.sortLocked(r, c.Finished)
	}
	for _, op := range o.ops(r.config.Limits) {
		r.writeLocked(g, op, true, nil)
	}
	if messages > 0 || o.any() {
		r.log.Warn("mirror: this node had messages that the one from which it has taken the table had not; it keeps them", "messages", messages,
			"finished-inflight", len(o.found.InFlight), "finished-twice", o.found.TwiceCount, "finished-unknown", len(o.unknown))
	}
	if len(o.found.Twice) > 0 {
		r.log.Warn("mirror: messages were finished by two nodes: their receiver has perhaps got them twice", "message_ids", idsOf(o.found.Twice))
	}
}

// tellAdopted passes on a message whose change at an index has come from another node, unless this Lead or the next one does.
func (r *Replicator) tellAdopted(g *reign, id string, index uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e, found := r.table.Entry(id); found && r.reign == g && !g.givenLocked(index) {
		r.adopted.add(e)
	}
}

// adoptionOps are the changes that bring a message to where it was. A possible duplicate without a finished service counts as
// being produced, unless an operator has let it go on. Times to come, of a node whose clock was ahead, would have the table forget
// what is done.
func adoptionOps(e *cluster.Entry) []cluster.Op {
	ops := []cluster.Op{{
		Kind: cluster.OpReceived, MessageID: e.MessageID, WorkflowID: e.WorkflowID, Payload: e.Payload, Time: e.Received, Receipt: e.Receipt,
	}}
	if e.PossibleDuplicate {
		ops = append(ops, cluster.Op{Kind: cluster.OpProducing, MessageID: e.MessageID, Time: e.Changed})
	}
	if e.Step != "" {
		ops = append(ops, cluster.Op{Kind: cluster.OpStepped, MessageID: e.MessageID, Step: e.Step, Time: e.Changed})
	}
	if e.FinishedElsewhere {
		ops = append(ops, cluster.Op{Kind: cluster.OpElsewhere, MessageID: e.MessageID, Time: e.Changed, Receipt: e.Receipt})
	}
	if e.Released {
		ops = append(ops, cluster.Op{Kind: cluster.OpResumed, MessageID: e.MessageID, Time: e.Changed})
	}
	switch e.State {
	case cluster.EntryReceived:
	case cluster.EntryProducing:
		ops = append(ops, cluster.Op{Kind: cluster.OpProducing, MessageID: e.MessageID, Time: e.Changed})
	case cluster.EntryHeld:
		ops = append(ops, cluster.Op{Kind: cluster.OpHeld, MessageID: e.MessageID, Reason: e.Reason, Time: e.Changed})
	}
	now := time.Now()
	for i := range ops {
		if ops[i].Time.After(now) {
			ops[i].Time = now
		}
	}
	return ops
}
