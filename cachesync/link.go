package cachesync

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/wait"
)

// The pause between two attempts to connect doubles from redialFirst to redialLast.
const (
	redialFirst = 50 * time.Millisecond
	redialLast  = time.Second
)

var (
	errSilent    = errors.New("silent for longer than cachesync.lag.timeout")
	errNoAnswer  = errors.New("does not answer")
	errTermEnded = errors.New("this node does not lead any more")
	errBadAck    = errors.New("acknowledges what was never sent")
	errBehind    = errors.New("it lacks changes that are no longer in the master's log")
	errOutrun    = errors.New("more is written than it takes")
	errDrags     = errors.New("much slower than the other standbys")
	errSlow      = errors.New("behind for longer than cachesync.lag.timeout")
)

// link replicates the master's log to one standby. It connects, sends what the standby lacks, and reconnects when the stream breaks. It
// runs until the term ends, or until the peer is no longer known and commits do not wait for it.
//
// The link does the I/O. Its state is split into parts, each in a file link_*.go, which do not refer back to the link.
type link struct {
	r           *Replicator
	masterState *masterState
	peer        string
	// wake is signalled when there may be something to send.
	wake  chan struct{}
	first firstAttempt
	// loggedRefusal is the last reason for a refusal that was logged. Only the link's goroutine uses it.
	loggedRefusal string

	// The rest is guarded by Replicator.mu. stream is nil while the peer is not connected.

	// precedes is set if the peer has refused the last hello because its table takes precedence.
	precedes bool
	stream   *lane
	set      setKnowledge
	progress logProgress
	pulse    pulse
	drag     drag
	underway underway
	stalls   largeStalls
	snapshot *ledger.Snapshot // nil unless a snapshot has yet to be sent
}

// lane is the state of a link's current stream.
type lane struct {
	// ctx ends with the stream.
	ctx    context.Context
	cancel context.CancelCauseFunc
	out    Stream
	// takesGroups is set if the standby gets Batch.Groups.
	takesGroups bool
	// preloads has the payloads that the standby holds for this stream. It is nil if the standby takes none.
	preloads map[uint64]preloaded
	// tail is nil unless it has yet to be sent in place of a snapshot.
	tail []ledger.LogEntry
	// beganWithTail is set if the standby lacked only the last entries of the previous term, which is usual after a crash.
	beganWithTail bool
	// ready is set once the first batch and the snapshot, if any, have been sent. From then on any goroutine may send batches.
	ready bool
	// sending is set while a goroutine sends; batch belongs to that goroutine.
	sending bool
	batch   Batch
	// closing is set when the master ends the stream, because the standby is silent or needs more log than is retained. The only message
	// that may still be sent is an in-sync set that excludes the standby.
	closing bool
}

// lostMasterShare divides the seal timeout for masterState.lostMaster. The election has already waited for that node.
const lostMasterShare = 25

func newLink(r *Replicator, g *masterState, peer string) *link {
	timeout := r.config.SealTimeout
	if peer == g.lostMaster {
		timeout /= lostMasterShare
	}
	return &link{
		r: r, masterState: g, peer: peer,
		wake:  make(chan struct{}, 1),
		first: firstAttempt{timeout: timeout, answer: make(chan Answer, 1), settled: make(chan struct{})},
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

// maxRetryPause limits the pause before retrying a standby that could not keep up.
const maxRetryPause = time.Minute

// run is the link's goroutine: it runs one stream after the other, with a pause between failed attempts.
func (k *link) run() {
	defer k.first.settle()
	pauses, redialledAtOnce := wait.Backoff{First: redialFirst, Longest: redialLast}, false
	for {
		begun := time.Now()
		connected, err := k.runStream()
		if k.first.fail() && errors.Is(err, errNoAnswer) {
			k.r.log.Warn("mirror: a peer does not answer, the term is sealed without it", "peer", k.peer, "waited", k.first.timeout)
		}
		k.first.settle()
		if k.masterState.ctx.Err() != nil || !k.retryAfter(err) {
			return
		}
		if connected {
			pauses.Reset()
		}
		if k.progress.keepExhausted && errors.Is(err, errOutrun) {
			// Another attempt would fail too at this write rate. Pausing for as long as this attempt took leaves half of the bandwidth to
			// others, and still lets the standby join soon after the load drops.
			if !wait.Sleep(k.masterState.ctx, min(time.Since(begun), maxRetryPause)) {
				return
			}
			continue
		}
		if connected && !redialledAtOnce {
			// Connect again at once: if the standby's process has ended, the refused connection proves it.
			redialledAtOnce = true
			continue
		}
		if redialledAtOnce = false; !wait.Sleep(k.masterState.ctx, pauses.Next()) {
			return
		}
	}
}

// retryAfter records why a stream failed, and reports whether to reconnect. If the peer is no longer known and commits do not wait for it,
// retryAfter removes the link and returns false.
func (k *link) retryAfter(err error) bool {
	var refused *RefusedError
	if errors.As(err, &refused) && refused.Term.IsZero() && k.loggedRefusal != refused.Reason {
		k.loggedRefusal = refused.Reason
		k.r.log.Warn("mirror: a peer does not want to follow", "peer", k.peer, "reason", refused.Reason)
	}
	// Decide under the lock, so that a peer that returns just now either keeps this link or gets a new one.
	k.r.mu.Lock()
	defer k.r.mu.Unlock()
	k.precedes = refused != nil && refused.Precedes
	if errors.Is(err, ErrGone) {
		k.pulse.processEnded, k.set.joining = true, false
		k.r.reviewLocked(k.masterState)
	}
	if k.set.counts() {
		return true
	}
	for _, peer := range k.r.membersLocked() {
		if peer.ID == k.peer {
			return true
		}
	}
	delete(k.masterState.links, k.peer)
	return false
}

// runStream connects to the standby and replicates until the stream breaks. connected reports whether there was a stream.
func (k *link) runStream() (connected bool, err error) {
	if k.isBarred() {
		return false, errBarred
	}
	ctx, cancel := context.WithCancelCause(k.masterState.ctx)
	defer cancel(nil)
	timeout := k.r.config.LagTimeout
	if !k.first.over {
		timeout = k.first.timeout
	}
	timer := time.AfterFunc(timeout, func() { cancel(errNoAnswer) })
	stream, answer, err := k.r.peers.Replicate(ctx, k.peer, k.hello())
	if !timer.Stop() {
		return false, errNoAnswer
	}
	if err != nil {
		k.refused(err)
		return false, err
	}
	k.first.answered(answer)
	select {
	case <-k.masterState.opened:
	case <-ctx.Done():
		return true, context.Cause(ctx)
	}
	return true, k.replicate(ctx, cancel, stream, answer)
}

func (k *link) hello() Hello {
	k.r.mu.Lock()
	defer k.r.mu.Unlock()
	hello := Hello{Node: k.r.config.NodeID, Term: k.masterState.term, Position: k.masterState.began, Founding: k.r.barred.Founding}
	if k.masterState.stage == leading {
		hello.Summary = k.r.summaryLocked().shortened()
	}
	return hello
}

// refused ends this node's term if err shows that the peer follows a higher term.
func (k *link) refused(err error) {
	var refused *RefusedError
	if errors.As(err, &refused) {
		k.r.mu.Lock()
		defer k.r.mu.Unlock()
		if !k.r.barred.ignores(k.peer) { // it may have been barred since the hello
			k.r.refusedLocked(k.masterState, refused.Term, k.peer)
		}
	}
}

// beginStreamLocked decides what the standby needs: a part of the log, or a snapshot and the log after that. From now on the log is kept
// for it. missing, the entries from its position to the seal, replace the snapshot unless they are nil.
func (k *link) beginStreamLocked(position cluster.Position, missing []ledger.LogEntry) {
	g := k.masterState
	k.stream, k.snapshot, k.underway = &lane{}, nil, underway{}
	k.set.beginStream()
	k.pulse.beginStream()
	k.stalls.beginStream()
	if k.progress.beginStream(position, position == g.positionAt(position.Index), &g.log, k.r.config.Backlog) {
		return
	}
	if missing != nil {
		k.stream.tail, k.stream.beganWithTail = missing, true
		k.progress.beginSnapshot(g.base.Index, 0)
		return
	}
	log := k.r.table.Log()
	k.set.joining, k.progress.foreign = false, !log.Holds(position) || log.Forgot(position.Term)
	k.snapshotLocked()
}

// snapshotLocked takes the snapshot to send to the standby, replacing any earlier one.
func (k *link) snapshotLocked() {
	k.snapshot = k.r.table.Snapshot()
	k.progress.beginSnapshot(k.snapshot.Position().Index, k.r.table.Bytes())
}

// outrunLocked ends the stream of a standby that commits do not wait for, because it needs more of the log than may be kept. The link
// connects again and sends a newer snapshot.
func (k *link) outrunLocked() {
	behind := k.masterState.log.last() - k.progress.floor
	if k.progress.keepMore(k.r.config.Backlog) {
		k.r.log.Warn("mirror: more is written than a node that joins can take; it gets a newer snapshot", "peer", k.peer, "behind", behind)
	} else {
		k.r.log.Warn("mirror: more is written than a node can take that joins; it is given a rest, and tried again for as long as there is so much work",
			"peer", k.peer, "behind", behind)
	}
	k.stream.closing = true
	if k.stream.cancel != nil {
		k.stream.cancel(errOutrun)
	}
}

// replicate serves one stream until it breaks, and returns why.
func (k *link) replicate(ctx context.Context, cancel context.CancelCauseFunc, stream Stream, answer Answer) error {
	k.r.mu.Lock()
	if k.r.masterState != k.masterState {
		k.r.mu.Unlock()
		return errTermEnded
	}
	k.precedes = false
	k.masterState.succession.noteAnswer(k.peer, answer.Record)
	k.masterState.inquiry.examine(k.peer, answer)
	if k.stream == nil || k.stream.closing {
		k.beginStreamLocked(answer.Position, nil)
		k.r.reviewLocked(k.masterState)
	}
	k.stream.ctx, k.stream.cancel, k.stream.out = ctx, cancel, stream
	k.stream.takesGroups = answer.TakesGroups && k.r.groups
	if k.stream.takesGroups && answer.TakesPreloads {
		k.stream.preloads = map[uint64]preloaded{}
	}
	k.endIfBarredLocked() // it may have been barred since the hello
	if !k.progress.foreign {
		k.noteReturnLocked()
	}
	k.r.mu.Unlock()

	var receiving sync.WaitGroup
	receiving.Go(func() { cancel(k.receive(stream)) })
	if err := k.send(ctx, stream, answer.Position); !errors.Is(err, io.EOF) {
		cancel(err)
	}
	// After io.EOF the receiving goroutine gets the cause and returns without being cancelled.
	receiving.Wait()
	cause := context.Cause(ctx)
	k.refused(cause)
	k.detach()
	return cause
}

// detach clears the state of an ended stream. If commits wait for the standby, they keep waiting until it reconnects or is removed from the
// in-sync set.
func (k *link) detach() {
	k.r.mu.Lock()
	defer k.r.mu.Unlock()
	k.pulse.endStream(time.Now(), k.followsLocked())
	if k.stream != nil && k.stream.closing { // Only a stream that the master closed counts as stalled, not one that broke.
		k.stalls.endStream(k.underway.bytes)
	}
	k.set.cancelJoin()
	k.stream, k.snapshot = nil, nil
	if k.r.masterState == k.masterState {
		k.r.journal.goLocked()
		k.masterState.advanceLocked(k.r)
		k.r.publishLocked()
	}
}

// expelLocked closes the stream of a silent standby. The stream stays open for a quarter of the lag timeout to deliver the set that
// excludes the standby. The link then reconnects.
func (k *link) expelLocked() {
	lane := k.stream
	if lane == nil || lane.closing || lane.cancel == nil {
		return
	}
	if k.progress.behind {
		k.r.log.Warn("mirror: a standby has stopped answering during its snapshot, which will begin again", "peer", k.peer)
	}
	lane.closing = true
	k.r.journal.goLocked()
	k.wakeUp()
	time.AfterFunc(k.r.config.LagTimeout/4, func() { lane.cancel(errSilent) })
}
