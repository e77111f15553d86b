package mirror

import (
	"context"
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/plugins/nats/streamlog"
)

// followTime is how long a change waits for the one that was to follow it at once.
const followTime = 5 * time.Millisecond

// verifyInterval is how often a master that has nothing to write looks whether the servers still have what it has written.
const verifyInterval = 10 * time.Second

// write brings what this node writes as a master to the servers, one frame at a time. While one is under way the next changes gather.
func (k *replica) write() {
	verify := time.NewTicker(verifyInterval)
	defer verify.Stop()
	for failures := 0; k.life.Err() == nil; {
		k.mu.Lock()
		if k.follows {
			k.follows = false
			select {
			case <-k.written: // It was filled by what is there already.
			default:
			}
			k.mu.Unlock()
			select {
			case <-k.written:
			case <-time.After(followTime):
			case <-k.life.Done():
			}
			continue
		}
		writer := k.writer
		var f *streamlog.Frame
		if writer != nil {
			f = writer.Next()
		}
		k.mu.Unlock()
		if f != nil {
			storing, cancel := context.WithTimeout(k.life, requestTimeout)
			err := k.stream.store(storing, f)
			cancel()
			if err == nil {
				failures = 0
				k.settle(writer, func() { writer.Stored(f.Sequence()) })
				continue
			}
			k.mu.Lock()
			if k.writer == writer {
				k.setFaultLocked(err)
			}
			k.mu.Unlock()
		} else {
			select {
			case <-k.written:
				continue
			case <-k.life.Done():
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
				sleep(k.life, min(retryFirst<<min(failures, 10), retryMax))
			}
			resynced = k.resync(writer, failures)
		}
	}
}

// settle notes what the servers have stored, if this node still writes that term, and answers those who wait for it.
func (k *replica) settle(writer *streamlog.Writer, note func()) {
	k.mu.Lock()
	if k.writer != writer {
		k.mu.Unlock()
		return
	}
	before := writer.Last()
	if note(); writer.Last() != before || writer.Pending() == 0 {
		k.setFaultLocked(nil)
	}
	if obsolete := writer.Obsolete(); obsolete > 0 {
		k.running.Go(func() { k.discard(obsolete) })
	}
	due := k.settledLocked()
	k.notifyProgressLocked()
	k.mu.Unlock()
	deliver(due)
}

// maxStale is how many times in a row a server may be behind what was confirmed before that counts as lost.
const maxStale = 10

// resync finds out what became of the stream, also of a frame that got no good answer, and reports whether the writing can go on, or is over.
func (k *replica) resync(writer *streamlog.Writer, failures int) bool {
	found, err := k.findEnd(k.life)
	k.mu.Lock()
	if k.writer != writer || k.life.Err() != nil {
		k.mu.Unlock()
		return true
	}
	if err != nil {
		k.setFaultLocked(err)
		k.mu.Unlock()
		return false
	}
	if writer.Term().Less(found.Term) {
		k.refusedBy = found.Term
		k.log.Warn("a later term writes the mirror's stream, so this node has lost its role", "term", writer.Term().String(), "later", found.Term.String())
		due := k.becomeReaderLocked(&refusedError{found.Term})
		k.mu.Unlock()
		deliver(due)
		return true
	}
	same := k.created.Equal(found.created)
	if same && writer.Stale(found.Place) && failures < maxStale {
		k.setFaultLocked(fmt.Errorf("its last message is %d, and was a later one before", found.Sequence))
		k.mu.Unlock()
		return false
	}
	k.mu.Unlock()
	k.settle(writer, func() {
		// An administrator may have changed them, or the servers.
		if fits := writer.SetLimits(k.stream.limits()); same && writer.Resume(found.Place) && fits {
			return
		}
		k.log.Warn("the mirror's stream is not as this node has left it, or takes smaller messages; everything is written down anew", "stream", k.config.stream, "last", found.Sequence)
		writer.Restart(found.Sequence)
		k.created = found.created
	})
	return true
}

// discard drops what a checkpoint has replaced. After a failure mend finds the messages still there, and has them dropped again.
func (k *replica) discard(before uint64) {
	ctx, cancel := context.WithTimeout(k.life, requestTimeout)
	defer cancel()
	if err := k.stream.discard(ctx, before); err != nil {
		k.log.Debug("what is obsolete in the mirror's stream is dropped later", "before", before, "error", err)
	}
}
