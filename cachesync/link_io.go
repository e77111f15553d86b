package cachesync

import (
	"context"
	"errors"
	"io"
	"math"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// send is the sending half of a stream: what the in-sync set is, the snapshot if there is one, then batches, signs of
// life between.
func (k *link) send(ctx context.Context, stream Stream, position cluster.Position) error {
	var batch Batch
	if err := k.sendFirst(stream, &batch); err != nil {
		return err
	}
	if err := k.adopt(ctx, stream, &batch, position); err != nil {
		return err
	}
	if err := k.sendSnapshot(ctx, stream); err != nil {
		return err
	}
	return k.feed(ctx)
}

// feed keeps a stream going until it ends. A batch is sent by the goroutine that has something to send, so that no other one has to be
// woken for it; this goroutine sends signs of life, and what is left to it.
func (k *link) feed(ctx context.Context) error {
	r := k.r
	// The standby hears at least every quarter of the lag timeout.
	pulse := r.config.LagTimeout / 8
	life := time.NewTicker(pulse)
	defer life.Stop()
	r.mu.Lock()
	lane := k.stream
	lane.ready = true
	r.mu.Unlock()
	for due := false; ; {
		r.mu.Lock()
		if lane.farewell && !lane.sending {
			lane.sending = true
			out := k.setDueLocked() && !k.reign.sets.proposed.Has(k.peer)
			k.fillLocked(&lane.batch)
			r.mu.Unlock()
			if out {
				// The standby may be deaf; its stream ends anyway. Anything else would deceive it: it takes a message for a
				// sign that its last answer has arrived.
				_ = lane.out.SendBatch(&lane.batch)
			}
			return errSilent
		}
		k.pumpLocked(due && time.Since(k.underway.sentAt) >= pulse, math.MaxInt)
		r.mu.Unlock()
		select {
		case <-k.wake:
			due = false
		case <-life.C:
			due = true
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// pumpLocked sends what the standby lacks while there is room in the window. The lock is released meanwhile. If another goroutine is
// sending it does nothing: that one finds what is new. More than limit bytes are left to the link's own goroutine, because the line may not
// take them at once. With life a batch is sent even if it is empty.
func (k *link) pumpLocked(life bool, limit int) {
	lane := k.stream
	if lane == nil || !lane.ready || lane.sending {
		return
	}
	lane.sending = true
	// While it sent, the stream may have broken and the next one begun.
	for k.stream == lane && k.readyLocked(life) {
		if k.progress.unsent(&k.reign.log) > limit {
			k.wakeUp()
			break
		}
		life = false
		k.fillLocked(&lane.batch)
		k.noteSentLocked(k.takeLocked(&lane.batch), &lane.batch)
		k.r.journal.goLocked() // what the standby writes now is written here at the same time
		k.r.mu.Unlock()
		err := lane.out.SendBatch(&lane.batch)
		clear(lane.batch.Entries)
		k.r.mu.Lock()
		if err != nil {
			if !errors.Is(err, io.EOF) { // then the receiving half knows why
				lane.cancel(err)
			}
			break
		}
	}
	lane.sending = false
	if lane.farewell {
		k.wakeUp()
	}
}

// readyLocked reports whether there is something to send, and room for it.
func (k *link) readyLocked(life bool) bool {
	g := k.reign
	if k.r.reign != g || k.stream == nil || k.stream.farewell || !k.underway.hasRoom() {
		return false
	}
	if g.gathering > 0 && !life {
		return false
	}
	return k.progress.next <= g.log.last() || k.set.unaware || k.setDueLocked() || life
}

// sendFirst tells a standby whether it is in the in-sync set, since it cannot rely on what an earlier master has told it. What the standby
// lacks goes with it, except a snapshot, and except for a standby that was too slow to answer: that must hear first that it is left out, or
// commits would wait for it for ever.
func (k *link) sendFirst(stream Stream, batch *Batch) error {
	k.r.mu.Lock()
	k.fillLocked(batch)
	size := 0
	if k.snapshot == nil && !k.stream.farewell && !k.pulse.slow() {
		size = k.takeLocked(batch)
	}
	k.noteSentLocked(size, batch)
	k.r.mu.Unlock()
	err := stream.SendBatch(batch)
	clear(batch.Entries)
	return err
}

// snapshotPart bounds the parts of a snapshot. Larger ones are hardly faster, and keep other programs of the machine waiting: on
// two busy cores the p99 of puts under a snapshot was half of that with 1 MiB.
const snapshotPart = 256 << 10

// joinerBatch bounds the batches for a standby that commits do not wait for, for the same reason; but not if an answer takes longer than
// farAway, because then it would get less than the line carries.
const (
	joinerBatch = 128 << 10
	farAway     = 5 * time.Millisecond
)

// sendSnapshot sends the snapshot if there is one.
func (k *link) sendSnapshot(ctx context.Context, stream Stream) error {
	k.r.mu.Lock()
	snapshot := k.snapshot
	k.snapshot = nil
	k.r.mu.Unlock()
	if snapshot == nil {
		return nil
	}
	for chunk := range snapshot.Chunks(min(k.r.config.MessageBytes, snapshotPart)) {
		if err := k.awaitWindow(ctx, chunk.Size()); err != nil {
			return err
		}
		if err := stream.SendChunk(&chunk); err != nil {
			return err
		}
	}
	return nil
}

// awaitWindow waits for room in the window and books a message of that size.
func (k *link) awaitWindow(ctx context.Context, size int) error {
	for {
		k.r.mu.Lock()
		room := k.underway.hasRoom()
		if room {
			k.noteSentLocked(size, nil)
		}
		k.r.mu.Unlock()
		if room {
			return nil
		}
		select {
		case <-k.wake:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// noteSentLocked notes a message that is about to be sent.
func (k *link) noteSentLocked(size int, batch *Batch) {
	m := message{bytes: size}
	if batch != nil && batch.Record != nil {
		m.setVersion, m.leavesOut = batch.Record.Version, !batch.Record.Has(k.peer)
		if !m.leavesOut {
			k.set.offer(*batch.Record)
		}
	}
	now := time.Now()
	if k.underway.idle() {
		k.pulse.awaitAnswer(now)
	}
	k.underway.add(m, now)
}

// fillLocked sets everything in a batch but its entries.
func (k *link) fillLocked(b *Batch) {
	g := k.reign
	b.Entries, b.Member, b.Committed, b.Record = b.Entries[:0], k.set.member && !k.progress.behind, cluster.Position{}, nil
	k.set.unaware = false
	if b.Member {
		b.Committed = g.positionAt(g.committed)
	}
	if k.setDueLocked() {
		record := g.sets.proposed
		b.Record, k.set.sent = &record, record.Version
	}
}

// setDueLocked reports whether the standby has to hear of another in-sync set. A standby that has come back with less than it had is not
// told that it is in one, because it will be left out soon. A standby that joins is told last: it could take over by that set, and by then
// the others must not go by the one before.
func (k *link) setDueLocked() bool {
	proposed := &k.reign.sets.proposed
	if k.set.sent >= proposed.Version || k.progress.behind && proposed.Has(k.peer) {
		return false
	}
	return k.set.member || !proposed.Has(k.peer) || k.reign.membersKnowLocked(time.Now())
}

// takeLocked puts the next entries into the batch and returns their size.
func (k *link) takeLocked(b *Batch) int {
	var size int
	limit := k.r.config.MessageBytes
	if !k.set.counts() && k.pulse.roundTrip < farAway {
		limit = min(limit, joinerBatch)
	}
	b.Entries, size = k.progress.take(&k.reign.log, b.Entries, limit)
	return size
}

// receive is the receiving half of a stream.
func (k *link) receive(stream Stream) error {
	for {
		position, err := stream.ReceiveAck()
		if err != nil {
			return err
		}
		if err := k.acknowledge(position); err != nil {
			return err
		}
	}
}

// acknowledge takes the answer to the oldest message, sends the next one and settles what is committed. With a store it settles first: see
// gatherLocked.
func (k *link) acknowledge(position cluster.Position) error {
	r := k.r
	r.mu.Lock()
	r.settler.expectHelp(true)
	err := k.acknowledgeLocked(position)
	r.settler.expectHelp(false)
	if err == nil && r.gathers() {
		r.gatherLocked(k.reign)
		r.mu.Unlock()
		return nil
	}
	if err == nil {
		k.pumpLocked(false, callerLimit)
	}
	r.mu.Unlock()
	r.settler.help()
	return err
}

func (k *link) acknowledgeLocked(position cluster.Position) error {
	g := k.reign
	if k.r.reign != g {
		return errReignEnd
	}
	ours := position.Term == g.term
	if k.underway.idle() || ours && position.Index >= k.progress.next {
		return errBadAck
	}
	now, config := time.Now(), &k.r.config
	answered := k.underway.acknowledge()
	k.pulse.acknowledge(k.underway.sentAt, now, config.LagTimeout)
	if !k.underway.idle() {
		k.pulse.awaitAnswer(now)
	}
	k.progress.position = position
	if !k.stream.ready {
		k.wakeUp() // a snapshot may be under way, which waits for answers
	}
	review := k.set.acknowledge(answered, g.term, k.pulse.staleWordExpires(now, wordLife(*config)))
	if ours && !k.stream.farewell && k.progress.acknowledge(position.Index) {
		nearlyCaughtUp := k.progress.kept(&g.log) <= config.MessageBytes // one batch would bring it up to date
		if !k.set.joining && nearlyCaughtUp && k.progress.keepsUp(g.marks.all(), now, config.LagTimeout) {
			// From here on commits wait for it, so that what it lacks can only shrink.
			k.set.joining, k.pulse.slowFrom, review = true, time.Time{}, true
			k.progress.keep = config.Backlog
		}
		review = review || !g.sets.proposed.Has(k.peer)
		g.advanceLocked(k.r)
		k.letLeadGoOnLocked()
	}
	if review {
		k.r.reviewLocked(g)
		for _, other := range g.links {
			other.wakeUp() // a standby that joins may be told now
		}
	}
	return nil
}
