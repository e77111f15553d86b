package cachesync

import (
	"context"
	"errors"
	"io"
	"math"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/loggroup"
)

// send is the sending half of a stream. It sends the in-sync set, adopts what only the standby has (adopt.go), sends a snapshot if one is
// needed, and then sends batches until the stream ends.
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

// feed sends heartbeats (empty batches), and any batch that another goroutine did not send, until the stream ends. Most batches are sent by
// the goroutine that wrote the entries or received an acknowledgement, which avoids waking this one.
func (k *link) feed(ctx context.Context) error {
	r := k.r
	// A tick is skipped if a message was sent within the interval, so the standby gets one at least every quarter of the lag timeout.
	interval := r.config.LagTimeout / 8
	heartbeat := time.NewTicker(interval)
	defer heartbeat.Stop()
	r.mu.Lock()
	lane := k.stream
	lane.ready = true
	r.mu.Unlock()
	for due := false; ; {
		r.mu.Lock()
		if lane.closing && !lane.sending {
			lane.sending = true
			leftOut := k.setDueLocked() && !k.masterState.sets.proposed.Has(k.peer)
			k.fillLocked(&lane.batch)
			r.mu.Unlock()
			if leftOut {
				// An error does not matter: the stream ends anyway. No other batch may be sent here, because a standby takes each message
				// as proof that the master has received its previous acknowledgement.
				_ = lane.out.SendBatch(&lane.batch)
			}
			return errSilent
		}
		k.pumpLocked(due && time.Since(k.underway.sentAt) >= interval, math.MaxInt)
		r.mu.Unlock()
		select {
		case <-k.wake:
			due = false
		case <-heartbeat.C:
			due = true
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// pumpLocked sends what the standby lacks while the window has room, and releases the lock during each send. If another goroutine is
// sending, it returns at once: that goroutine will find the new entries. If more than limit bytes are unsent, it wakes the link's
// goroutine instead, because the send might block. With heartbeat it sends a batch even if there is nothing new.
func (k *link) pumpLocked(heartbeat bool, limit int) {
	lane := k.stream
	if lane == nil || !lane.ready || lane.sending {
		return
	}
	lane.sending = true
	// While the lock was released, the stream may have broken and the next one begun.
	for k.stream == lane && k.readyLocked(heartbeat) {
		if k.progress.unsent(&k.masterState.log) > limit {
			k.wakeUp()
			break
		}
		heartbeat = false
		k.fillLocked(&lane.batch)
		k.noteSentLocked(k.takeLocked(&lane.batch), &lane.batch)
		k.r.journal.goLocked() // master and standby write the batch to their stores at the same time
		k.r.mu.Unlock()
		err := lane.out.SendBatch(&lane.batch)
		lane.batch.release()
		k.r.mu.Lock()
		if err != nil {
			if !errors.Is(err, io.EOF) { // after io.EOF the receiving half reports the cause
				lane.cancel(err)
			}
			break
		}
	}
	lane.sending = false
	if lane.closing {
		k.wakeUp()
	}
}

// readyLocked reports whether there is something to send, and room for it.
func (k *link) readyLocked(heartbeat bool) bool {
	g := k.masterState
	if k.r.masterState != g || k.stream == nil || k.stream.closing || !k.underway.hasRoom() {
		return false
	}
	return k.progress.next <= g.log.last() || k.set.unaware || k.setDueLocked() || heartbeat
}

// sendFirst sends the first batch of a stream. The batch states whether the standby is in the in-sync set, because the standby cannot rely
// on a set from an earlier master. It carries no entries if a snapshot follows, if the stream is closing, or if the standby is slow. A slow
// standby must receive its exclusion quickly, or commits would wait for it forever.
func (k *link) sendFirst(stream Stream, batch *Batch) error {
	k.r.mu.Lock()
	k.fillLocked(batch)
	size := 0
	if k.snapshot == nil && k.stream.tail == nil && !k.stream.closing && !k.pulse.slow() {
		size = k.takeLocked(batch)
	}
	k.noteSentLocked(size, batch)
	k.r.mu.Unlock()
	err := stream.SendBatch(batch)
	batch.release()
	return err
}

// snapshotPart bounds the parts of a snapshot. Larger parts are hardly faster and delay other work on the machine: on two busy cores, the
// p99 of commits during a snapshot was twice as high with 1 MiB.
const snapshotPart = 256 << 10

// joinerBatch bounds the batches for a standby that commits do not wait for, for the same reason. It does not apply from a round trip
// of farAway on, where small batches would leave bandwidth unused. A larger group is not divided.
const (
	joinerBatch = 128 << 10
	farAway     = 5 * time.Millisecond
)

// sendSnapshot sends the snapshot or the tail if there is one.
func (k *link) sendSnapshot(ctx context.Context, stream Stream) error {
	k.r.mu.Lock()
	snapshot, missing := k.snapshot, k.stream.tail
	k.snapshot, k.stream.tail = nil, nil
	k.r.mu.Unlock()
	if missing != nil {
		size := 0
		for i := range missing {
			size += missing[i].Size()
		}
		if err := k.awaitWindow(ctx, size); err != nil {
			return err
		}
		return stream.SendBatch(&Batch{Tail: missing})
	}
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

// awaitWindow waits for room in the window, and records a message of that size as unacknowledged.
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

// noteSentLocked notes a message that is about to be sent. batch is nil for a part of a snapshot.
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
	g := k.masterState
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

// setDueLocked reports whether to send the proposed in-sync set now. A standby that needs a snapshot is not sent a set that includes it,
// because it will soon be excluded. A joining standby gets the set last: the set entitles it to take over, so by then no other member may
// still be using the previous set. That includes this node after a restart.
func (k *link) setDueLocked() bool {
	proposed := &k.masterState.sets.proposed
	if k.set.sent >= proposed.Version || k.progress.behind && proposed.Has(k.peer) {
		return false
	}
	return k.set.member || !proposed.Has(k.peer) || k.r.proposalStoredLocked(k.masterState) && k.masterState.membersKnowLocked(time.Now())
}

// takeLocked puts the next entries into the batch and returns their size.
func (k *link) takeLocked(b *Batch) int {
	limit := k.r.config.MessageBytes
	if !k.set.counts() && k.pulse.roundTrip < farAway {
		limit = min(limit, joinerBatch)
	}
	groups, size := k.progress.take(&k.masterState.log, limit)
	if k.stream.takesGroups {
		b.Groups, b.Preloaded = k.stream.withoutPreloaded(groups)
	} else {
		b.Entries = loggroup.AppendEntries(b.Entries, groups)
	}
	return size
}

// release drops the log from a batch that has been sent.
func (b *Batch) release() {
	clear(b.Entries)
	b.Groups, b.Preloaded = nil, 0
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

// acknowledge handles the acknowledgement of the oldest message, sends the next batch, and settles the changes that are now committed.
func (k *link) acknowledge(position cluster.Position) error {
	r := k.r
	r.mu.Lock()
	r.settler.expectHelp(true)
	err := k.acknowledgeLocked(position)
	r.settler.expectHelp(false)
	if err == nil {
		k.pumpLocked(false, callerLimit)
	}
	r.mu.Unlock()
	r.settler.help()
	return err
}

func (k *link) acknowledgeLocked(position cluster.Position) error {
	g := k.masterState
	if k.r.masterState != g {
		return errTermEnded
	}
	ours := position.Term == g.term
	if k.underway.idle() || ours && position.Index >= k.progress.next {
		return errBadAck
	}
	now, config := time.Now(), &k.r.config
	answered := k.underway.acknowledge()
	k.stalls.acknowledge(answered.bytes)
	k.pulse.acknowledge(k.underway.sentAt, now, config.LagTimeout)
	if !k.underway.idle() {
		k.pulse.awaitAnswer(now)
	}
	if config.ShedSlow && config.Mode == Sync && answered.bytes > 0 {
		others, _ := k.othersLocked(now)
		k.drag.acknowledge(now, k.pulse.roundTrip, others)
	}
	if k.dragsLocked(now) {
		k.set.cancelJoin()
	}
	k.progress.position = position
	if !k.stream.ready {
		k.wakeUp() // sendSnapshot or attend may wait for room in the window
	}
	review := k.set.acknowledge(answered, g.term, k.pulse.staleReportExpires(now, reportLifetime(*config)))
	if ours && !k.stream.closing && k.progress.acknowledge(position.Index) {
		nearlyCaughtUp := k.progress.kept(&g.log) <= config.MessageBytes // one batch would bring it up to date
		if !k.set.joining && nearlyCaughtUp && k.progress.keepsUp(g.marks.all(), now, config.LagTimeout) && !k.dragsLocked(now) {
			k.joinLocked()
			review = true
		}
		review = review || !g.sets.proposed.Has(k.peer)
		g.advanceLocked(k.r)
		k.letLeadGoOnLocked()
	}
	if review {
		k.r.reviewLocked(g)
		for _, other := range g.links {
			other.wakeUp() // the set may be due for a joining standby now
		}
	}
	return nil
}
