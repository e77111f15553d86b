package mirror

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/plugins/nats/streamlog"
)

// A stream shrinks only after a checkpoint, and a checkpoint needs room. A full stream is therefore recovered in steps, the safest first:
//
//  1. Purge what a complete checkpoint has replaced.
//  2. Delete the frames that earlier masters have abandoned.
//  3. Purge all but the last message, and write a checkpoint. Until that is complete, only the memory of the nodes has the messages in flight.

// jam counts consecutive refusals for lack of space in which steps 1 and 2 found nothing to delete.
type jam struct {
	since    time.Time
	refusals int
}

// Step 3 needs a jam of this length and this many refusals: one refusal may be from before a purge that has made room since.
const (
	jamTime     = 2 * time.Second
	jamRefusals = 3
)

// persists counts a refusal, and reports whether step 3 is due.
func (j *jam) persists() bool {
	if j.refusals++; j.refusals == 1 {
		j.since = time.Now()
	}
	return j.refusals >= jamRefusals && time.Since(j.since) >= jamTime
}

// makeRoom takes the next step for a writer whose frame found no room in the stream.
func (r *replica) makeRoom(writer *streamlog.Writer, found end) {
	r.mu.Lock()
	if r.writer != writer || !r.full || found.Sequence != writer.Last() || max(found.First, 1) < writer.Needed() {
		r.jam = jam{}
		r.mu.Unlock()
		return // settle has started step 1, if there is anything to do.
	}
	abandoned := writer.Abandoned()
	rewrite := len(abandoned) == 0 && r.mustRewriteLocked(writer.Table(), found)
	r.mu.Unlock()

	switch {
	case len(abandoned) > 0:
		err := r.removeAll(abandoned)
		if err != nil {
			r.log.Warn("an unfinished write could not be deleted from the mirror's stream", "stream", r.config.stream, "error", err)
		}
		if err == nil || errors.Is(err, errDenied) {
			r.settle(writer, writer.ForgetAbandoned)
		}
	case rewrite && r.purgeAll(found):
		r.settle(writer, func() {
			writer.Filled(found.bytes)
			writer.Restart(found.Sequence)
		})
	}
}

// makeRoomForFence takes the next step for a node whose fence found no room. Step 2 is not possible: without a fence, the last master could
// still finish its checkpoint. After step 3 the next writer finds the stream incomplete, and begins with a checkpoint.
func (r *replica) makeRoomForFence(found end, full error) {
	r.mu.Lock()
	r.setFaultLocked(full)
	needed := r.reader.Needed()
	replaced := max(found.First, 1) < needed
	rewrite := !replaced && r.reader.Complete() && r.mustRewriteLocked(r.reader.Table(), found)
	r.mu.Unlock()
	switch {
	case replaced:
		r.discard(needed)
	case rewrite:
		r.purgeAll(found)
	}
}

// mustRewriteLocked reports whether step 3 is due, and whether the checkpoint would fit into the room that it frees.
func (r *replica) mustRewriteLocked(table *ledger.Table, found end) bool {
	frame, room := r.stream.limits()
	size := int64(table.Bytes() + table.FinishedBytes())
	size += size/8 + min(int64(frame), found.bytes/2)      // for headers, and for the message that stays
	fits := room == 0 || room > leastQuota && size <= room // leastQuota may stand for no room at all
	return r.jam.persists() && size <= found.bytes && fits && found.Sequence > max(found.First, 1)
}

// removeAll is step 2. It begins with the last frame, so that no frame is left whose record lacks its beginning.
func (r *replica) removeAll(sequences []uint64) error {
	for _, sequence := range slices.Backward(sequences) {
		ctx, cancel := context.WithTimeout(r.life, requestTimeout)
		err := r.stream.remove(ctx, sequence)
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

// purgeAll begins step 3, and reports whether that has succeeded. The last message stays, because its term refuses older masters.
func (r *replica) purgeAll(found end) bool {
	r.log.Warn("the mirror's stream is full and has no room for a checkpoint: it is purged and written again from this node's memory; "+
		"raise the limit of the stream, the account or the servers", "stream", r.config.stream, "bytes", found.bytes)
	return r.discard(found.Sequence)
}
