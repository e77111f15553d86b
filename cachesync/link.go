package cachesync

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
)

const (
	redialFirst = 50 * time.Millisecond
	redialLast  = time.Second
)

var (
	errSilent   = errors.New("silent for longer than cachesync.lag.timeout")
	errNoAnswer = errors.New("does not answer")
	errReignEnd = errors.New("this node does not lead any more")
	errBadAck   = errors.New("acknowledges what was never sent")
	errBehind   = errors.New("it came back with less than it had")
	errOutrun   = errors.New("more is written than it takes")
	errSlow     = errors.New("behind for longer than cachesync.lag.timeout")
)

// link is the line from the master to one standby. It dials, sends what the standby lacks, and dials again
// when that fails, as long as the reign lasts and the peer is known or commits wait for it.
type link struct {
	r     *Replicator
	reign *reign
	peer  string
	// wake is signalled when there may be something to send.
	wake      chan struct{}
	first     firstAttempt
	complaint string

	// The rest is guarded by Replicator.mu. stream is nil while the peer is not connected.

	stream   *lane
	set      setKnowledge
	progress logProgress
	pulse    pulse
	underway underway
	snapshot *ledger.Snapshot // still to be sent
}

// lane is one stream of a link.
type lane struct {
	cancel context.CancelCauseFunc
	out    Stream
	// ready: everything but batches has been sent. sending: a goroutine sends, and batch belongs to it.
	ready, sending bool
	batch          Batch
	// farewell: the stream ends because the standby is silent, or lacks what is not in the log any more; it is told if the
	// master goes on without it, and the line still carries anything.
	farewell bool
}

func newLink(r *Replicator, g *reign, peer string) *link {
	return &link{
		r: r, reign: g, peer: peer,
		wake:  make(chan struct{}, 1),
		first: firstAttempt{answer: make(chan Answer, 1), settled: make(chan struct{})},
		pulse: pulse{partedAt: time.Now()},
	}
}

// followsLocked reports whether the standby gets each change as it is written, or soon after.
func (k *link) followsLocked() bool { return k.stream != nil && !k.progress.behind }

func (k *link) wakeUp() {
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

// longestRest bounds the pause before a standby that could not keep up is tried again.
const longestRest = time.Minute

// run is the link's goroutine.
func (k *link) run() {
	defer k.first.settle()
	pause, hurried := redialFirst, false
	for {
		begun := time.Now()
		connected, err := k.runStream()
		if k.first.fail() && errors.Is(err, errNoAnswer) {
			k.r.log.Warn("mirror: a peer does not answer, the term is sealed without it", "peer", k.peer, "waited", k.r.config.SealTimeout)
		}
		k.first.settle()
		if k.reign.ctx.Err() != nil || !k.report(err) {
			return
		}
		if connected {
			pause = redialFirst
		}
		if k.progress.keepExhausted && errors.Is(err, errOutrun) {
			// What was in vain is not begun again at once: half of the line is left to others, and it joins soon after there is less work.
			if !sleep(k.reign.ctx, min(time.Since(begun), longestRest)) {
				return
			}
			continue
		}
		if connected && !hurried {
			// Dialled again at once, a process that has ended is known as such.
			hurried = true
			continue
		}
		if hurried = false; !sleep(k.reign.ctx, pause) {
			return
		}
		pause = min(2*pause, redialLast)
	}
}

// report logs once what is wrong, and returns whether to try again. It does not if the peer has gone for good.
func (k *link) report(err error) bool {
	var refused *RefusedError
	if errors.As(err, &refused) && refused.Term.IsZero() && k.complaint != refused.Reason {
		k.complaint = refused.Reason
		k.r.log.Warn("mirror: a peer does not want to follow", "peer", k.peer, "reason", refused.Reason)
	}
	// Looked at with the lock, so that a peer that comes back now either keeps this link or is given a new one.
	k.r.mu.Lock()
	defer k.r.mu.Unlock()
	if errors.Is(err, ErrGone) {
		k.pulse.processEnded, k.set.joining = true, false
		k.r.reviewLocked(k.reign)
	}
	if k.set.counts() {
		return true
	}
	for _, peer := range k.r.peers.Known() {
		if peer.ID == k.peer {
			return true
		}
	}
	delete(k.reign.links, k.peer)
	return false
}

// runStream connects to the standby and replicates until the stream breaks. connected reports whether there was a stream.
func (k *link) runStream() (connected bool, err error) {
	ctx, cancel := context.WithCancelCause(k.reign.ctx)
	defer cancel(nil)
	timeout := k.r.config.LagTimeout
	if !k.first.over {
		timeout = k.r.config.SealTimeout
	}
	timer := time.AfterFunc(timeout, func() { cancel(errNoAnswer) })
	hello := Hello{Node: k.r.config.NodeID, Term: k.reign.term}
	stream, answer, err := k.r.peers.Replicate(ctx, k.peer, hello)
	if !timer.Stop() {
		return false, errNoAnswer
	}
	if err != nil {
		k.refused(err)
		return false, err
	}
	k.first.answered(answer)
	select {
	case <-k.reign.opened:
	case <-ctx.Done():
		return true, context.Cause(ctx)
	}
	return true, k.replicate(ctx, cancel, stream, answer.Position)
}

// refused ends the reign if the peer follows a higher term.
func (k *link) refused(err error) {
	var refused *RefusedError
	if errors.As(err, &refused) {
		k.r.mu.Lock()
		k.r.refusedLocked(k.reign, refused.Term, k.peer)
		k.r.mu.Unlock()
	}
}

// beginStreamLocked decides what the standby needs: a part of the log, or a snapshot and the log after that. From now on the log is kept
// for it.
func (k *link) beginStreamLocked(position cluster.Position) {
	g := k.reign
	k.stream, k.snapshot, k.underway = &lane{}, nil, underway{}
	k.set.beginStream()
	k.pulse.beginStream()
	if k.progress.beginStream(position, position == g.positionAt(position.Index), &g.log, k.r.config.Backlog) {
		return
	}
	log := k.r.table.Log()
	k.set.joining, k.progress.foreign = false, !log.Holds(position) || log.Forgot(position.Term)
	k.snapshotLocked()
}

// snapshotLocked takes the snapshot that the standby gets, in place of an earlier one.
func (k *link) snapshotLocked() {
	k.snapshot = k.r.table.Snapshot()
	k.progress.beginSnapshot(k.snapshot.Position().Index, k.r.table.Bytes())
}

// outrunLocked ends the stream of a standby that commits do not wait for, if too much of the log would have to be kept for it. The link
// connects again, with a newer snapshot.
func (k *link) outrunLocked() {
	behind := k.reign.log.last() - k.progress.floor
	if k.progress.keepMore(k.r.config.Backlog) {
		k.r.log.Warn("mirror: more is written than a node that joins can take; it gets a newer snapshot", "peer", k.peer, "behind", behind)
	} else {
		k.r.log.Warn("mirror: more is written than a node can take that joins; it is given a rest, and tried again for as long as there is so much work",
			"peer", k.peer, "behind", behind)
	}
	k.stream.farewell = true
	if k.stream.cancel != nil {
		k.stream.cancel(errOutrun)
	}
}

// replicate serves one stream until it breaks, and returns why.
func (k *link) replicate(ctx context.Context, cancel context.CancelCauseFunc, stream Stream, position cluster.Position) error {
	k.r.mu.Lock()
	if k.r.reign != k.reign {
		k.r.mu.Unlock()
		return errReignEnd
	}
	if k.stream == nil || k.stream.farewell {
		k.beginStreamLocked(position)
		k.r.reviewLocked(k.reign)
	}
	k.stream.cancel, k.stream.out = cancel, stream
	k.r.mu.Unlock()

	var receiving sync.WaitGroup
	receiving.Go(func() { cancel(k.receive(stream)) })
	if err := k.send(ctx, stream, position); !errors.Is(err, io.EOF) {
		cancel(err)
	}
	// After an EOF the receiving half knows why, and ends by itself.
	receiving.Wait()
	cause := context.Cause(ctx)
	k.refused(cause)
	k.detach()
	return cause
}

// detach ends a stream. If commits wait for the standby they continue to do so, until it is back or out of the in-sync set.
func (k *link) detach() {
	k.r.mu.Lock()
	defer k.r.mu.Unlock()
	k.pulse.endStream(time.Now(), k.followsLocked())
	k.set.cancelJoin()
	k.stream, k.snapshot = nil, nil
	if k.r.reign == k.reign {
		k.r.journal.goLocked()
		k.reign.advanceLocked(k.r)
		k.r.publishLocked()
	}
}

// expelLocked ends the stream of a silent standby. The link connects again.
func (k *link) expelLocked() {
	lane := k.stream
	if lane == nil || lane.farewell || lane.cancel == nil {
		return
	}
	lane.farewell = true
	k.r.journal.goLocked()
	k.wakeUp()
	time.AfterFunc(k.r.config.LagTimeout/4, func() { lane.cancel(errSilent) })
}
