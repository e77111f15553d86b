package cachesync

import (
	"context"
	"time"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// A node that was master on its own, and then was not, may also have finished messages that the new master has in flight:
// those that came in before the seal and were finished above it. There is nothing left to do for them, and only the
// returning node knows. So the new master is told which ids it has finished on the log that is given up, before its table
// is replaced.

// Elsewhere is what one returning node had finished on a log that was given up, or a part of it. Positions are on that log.
type Elsewhere struct {
	// Peer is the node.
	Peer string
	// InFlight are messages that are in flight here: the workflow must not begin with them, or go on. They are marked.
	InFlight []ledger.Finished
	// Twice are messages that were finished here, and that the other node had finished or was producing: their receiver has
	// perhaps got them twice. There are TwiceCount of them, of which not more than maxTwice are named.
	Twice      []ledger.Finished
	TwiceCount int
	// Unknown is the number of ids that were not known here. They are done before from now on, the latest ones at least.
	Unknown int
}

const (
	// maxTwice bounds the messages that are named as finished twice, maxElsewhere those in flight that are told at a time, and
	// maxIDBytes the ids of either, so that it fits into any message.
	maxTwice     = 1000
	maxElsewhere = 1000
	maxIDBytes   = 1 << 20
	// maxUndelivered bounds what gathers while FinishedElsewhere is not called; the log has it.
	maxUndelivered = 256
)

// FinishedElsewhere calls report with what returning nodes had finished, while this node leads, each once, until ctx ends.
// Messages in flight that were marked before Lead has returned are in what it has returned. What was not fetched when a
// mastership ends is forgotten.
func (r *Replicator) FinishedElsewhere(ctx context.Context, report func(Elsewhere)) error {
	for {
		for _, found := range r.elsewhere.take() {
			report(found)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-r.elsewhere.added:
		}
	}
}

// offering is what a returning node's answer has said of finished messages so far.
type offering struct {
	log ledger.Log
	// after is what it had offered in this reign already.
	after cluster.Position
	// inFlight are ids that it has in flight: they have come again since they were finished.
	inFlight map[string]bool
	found    Elsewhere
	// twiceBytes is the size of the ids that were finished twice.
	twiceBytes int
	unknown    []ledger.Finished
}

// newOffering is called with the Replicator's lock held.
func (k *link) newOffering() *offering {
	return &offering{log: k.r.table.Log(), after: k.progress.offered, inFlight: map[string]bool{}, found: Elsewhere{Peer: k.peer}}
}

// sort sorts the finished ids of a part by what they are here.
func (o *offering) sort(r *Replicator, finished []ledger.Finished) {
	r.mu.Lock()
	defer r.mu.Unlock()
	o.sortLocked(r, finished)
}

func (o *offering) sortLocked(r *Replicator, finished []ledger.Finished) {
	for _, f := range finished {
		if o.log.Holds(f.Position) || !o.after.Less(f.Position) || o.inFlight[f.MessageID] {
			continue
		}
		e, open := r.table.Entry(f.MessageID)
		switch done, elsewhere := r.table.Finished(f.MessageID); {
		case open && r.config.Limits.Expired(f.UnixMilli, e.Received.UnixMilli()):
			// By the rule of the window that is another message with the same id, which is not finished.
		case open && e.FinishedElsewhere:
			// A third node has said so, and the workflow knows.
		case open:
			o.found.InFlight = append(o.found.InFlight, f)
		case !done:
			o.unknown = append(o.unknown, f)
		case !elsewhere:
			o.twice(f)
		}
	}
}

// twice notes a message that a receiver has perhaps got from both nodes.
func (o *offering) twice(f ledger.Finished) {
	o.found.TwiceCount++
	o.twiceBytes += len(f.MessageID)
	if len(o.found.Twice) < maxTwice && o.twiceBytes <= maxIDBytes {
		o.found.Twice = append(o.found.Twice, f)
	}
}

// repeatedLocked looks at a message that the other node was producing, and that is not in flight here: if it was finished here,
// that was without a mark.
func (o *offering) repeatedLocked(r *Replicator, e *cluster.Entry) {
	done, elsewhere := r.table.Finished(e.MessageID)
	if done && !elsewhere && !o.log.Holds(e.Position) && o.after.Less(e.Position) {
		o.twice(ledger.Finished{MessageID: e.MessageID, UnixMilli: e.Changed.UnixMilli(), Position: e.Position})
	}
}

// any reports whether there is anything to say.
func (o *offering) any() bool {
	return len(o.found.InFlight) > 0 || o.found.TwiceCount > 0 || len(o.unknown) > 0
}

// ops are the changes that bring this into the table. What is in flight is marked first, so that a later master knows it,
// too. The latest of the others take the place of older ones in the window that were finished here, so that
// they are not more than a quarter of it.
func (o *offering) ops(limits ledger.Limits) []cluster.Op {
	now := time.Now().UnixMilli()
	latest := o.unknown[max(0, len(o.unknown)-limits.DedupeCount/4):]
	ops := make([]cluster.Op, 0, len(o.found.InFlight)+len(latest))
	for _, finished := range [...][]ledger.Finished{o.found.InFlight, latest} {
		for _, f := range finished {
			ops = append(ops, cluster.Op{
				Kind: cluster.OpElsewhere, MessageID: f.MessageID, Time: time.UnixMilli(min(f.UnixMilli, now)), Receipt: f.Receipt,
			})
		}
	}
	return ops
}

// idsOf names some of them for the log.
func idsOf(finished []ledger.Finished) (ids []string) {
	const most = 100
	for _, f := range finished[:min(len(finished), most)] {
		ids = append(ids, f.MessageID)
	}
	return ids
}

// conclude has the table know what was finished, and tells the host.
func (k *link) conclude(o *offering, position cluster.Position) error {
	marked, err := k.r.remember(k.reign, o.ops(k.r.config.Limits))
	if err != nil {
		return err
	}
	o.found.Unknown = len(o.unknown)
	if o.any() {
		k.r.log.Warn("mirror: a node has come back that had finished messages by itself", "peer", k.peer, "position", position.String(),
			"inflight", len(o.found.InFlight), "twice", o.found.TwiceCount, "unknown", o.found.Unknown)
	}
	k.r.mu.Lock()
	defer k.r.mu.Unlock()
	if k.r.reign != k.reign {
		return errReignEnd
	}
	k.progress.offered = position
	news := o.found.InFlight[:0]
	for i, f := range o.found.InFlight {
		if !k.reign.givenLocked(marked[i]) {
			news = append(news, f)
		}
	}
	o.found.InFlight = news
	if !o.any() {
		return nil
	}
	found := o.found
	for n := fitting(found.InFlight); n < len(found.InFlight); n = fitting(found.InFlight) {
		k.r.elsewhere.add(Elsewhere{Peer: found.Peer, InFlight: found.InFlight[:n]})
		found.InFlight = found.InFlight[n:]
	}
	k.r.elsewhere.add(found)
	return nil
}

// fitting is how many of them are told at a time.
func fitting(finished []ledger.Finished) int {
	bytes := 0
	for i, f := range finished {
		if bytes += len(f.MessageID); i > 0 && bytes > maxIDBytes || i == maxElsewhere {
			return i
		}
	}
	return len(finished)
}

// remember writes what was finished elsewhere, and returns the index of each change. They need not be committed before the
// standby loses its own: the snapshot that takes the place of that has them.
func (r *Replicator) remember(g *reign, ops []cluster.Op) (written []uint64, err error) {
	for _, op := range ops {
		r.mu.Lock()
		if r.leadingLocked(g.term) != g {
			r.mu.Unlock()
			return nil, errReignEnd
		}
		r.writeLocked(g, op, true, nil)
		written = append(written, r.table.Position().Index)
		r.mu.Unlock()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, other := range g.links {
		other.wakeUp()
	}
	r.journal.goLocked()
	return written, nil
}
