package mirror

import (
	"context"
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/nats/streamlog"
)

// followTime is how long a change with Op.More waits for the next change.
const followTime = 5 * time.Millisecond

// verifyInterval is how often a master that has nothing to write checks that the servers still have what it has written.
const verifyInterval = 10 * time.Second

// write brings what this node writes as a master to the servers, one frame at a time. While one is under way the next changes gather.
func (r *replica) write() {
	verify := time.NewTicker(verifyInterval)
	defer verify.Stop()
	for failures := 0; r.life.Err() == nil; {
		r.mu.Lock()
		if r.follows {
			r.follows = false
			select {
			case <-r.written: // It was filled by what is there already.
			default:
			}
			r.mu.Unlock()
			select {
			case <-r.written:
			case <-time.After(followTime):
			case <-r.life.Done():
			}
			continue
		}
		writer := r.writer
		var f *streamlog.Frame
		if writer != nil {
			f = writer.Next()
		}
		r.mu.Unlock()
		if f != nil {
			storing, cancel := context.WithTimeout(r.life, requestTimeout)
			err := r.stream.store(storing, f)
			cancel()
			if err == nil {
				failures = 0
				r.settle(writer, func() { writer.Stored(f.Sequence()) })
				continue
			}
			r.mu.Lock()
			if r.writer == writer {
				r.setFaultLocked(err)
			}
			r.mu.Unlock()
		} else {
			select {
			case <-r.written:
				continue
			case <-r.life.Done():
				continue
			case <-verify.C:
				if writer == nil {
					continue
				}
				failures = 0
			}
		}
		for resynced := false; !resynced; failures++ {
			if failures > 0 {
				wait.Sleep(r.life, wait.Doubled(retryFirst, retryMax, failures))
			}
			resynced = r.resync(writer, failures)
		}
	}
}

// settle notes what the servers have stored, if this node still writes that term, and answers the changes that are committed by it.
func (r *replica) settle(writer *streamlog.Writer, note func()) {
	r.mu.Lock()
	if r.writer != writer {
		r.mu.Unlock()
		return
	}
	before := writer.Last()
	if note(); writer.Last() != before || writer.Pending() == 0 {
		r.setFaultLocked(nil)
	}
	if obsolete := writer.Obsolete(); obsolete > 0 {
		r.running.Go(func() { r.discard(obsolete) })
	}
	due := r.settledLocked()
	r.notifyProgressLocked()
	r.mu.Unlock()
	deliver(due)
}

// maxStale is how many times in a row a server may be behind what was confirmed before that counts as lost.
const maxStale = 10

// resync finds out what became of the stream, also of a frame that got no good answer, and reports whether the writing can go on, or is over.
func (r *replica) resync(writer *streamlog.Writer, failures int) bool {
	found, err := r.findEnd(r.life)
	r.mu.Lock()
	if r.writer != writer || r.life.Err() != nil {
		r.mu.Unlock()
		return true
	}
	if err != nil {
		r.setFaultLocked(err)
		r.mu.Unlock()
		return false
	}
	if writer.Term().Less(found.Term) {
		r.refusedBy = found.Term
		r.log.Warn("a later term writes the mirror's stream, so this node has lost its role", "term", writer.Term().String(), "later", found.Term.String())
		due := r.becomeReaderLocked(&refusedError{found.Term})
		r.mu.Unlock()
		deliver(due)
		return true
	}
	same := r.created.Equal(found.created)
	if same && writer.Stale(found.Place) && failures < maxStale {
		r.setFaultLocked(fmt.Errorf("its last message is %d, and was a later one before", found.Sequence))
		r.mu.Unlock()
		return false
	}
	r.mu.Unlock()
	r.settle(writer, func() {
		// An administrator may have changed them, or the servers.
		if fits := writer.SetLimits(r.stream.limits()); same && writer.Resume(found.Place) && fits {
			return
		}
		r.log.Warn("the mirror's stream is not as this node has left it, or takes smaller messages; everything is written again", "stream", r.config.stream, "last", found.Sequence)
		writer.Restart(found.Sequence)
		r.created = found.created
	})
	r.makeRoom(writer, found)
	return true
}

// discard purges the messages before a sequence, and reports whether that has succeeded. After a failure resync finds them, and tries again.
func (r *replica) discard(before uint64) bool {
	ctx, cancel := context.WithTimeout(r.life, requestTimeout)
	defer cancel()
	err := r.stream.discard(ctx, before)
	if err != nil && r.life.Err() == nil {
		r.log.Warn("old messages of the mirror's stream could not be purged; it grows until a later attempt succeeds", "stream", r.config.stream, "before", before, "error", err)
	}
	return err == nil
}
