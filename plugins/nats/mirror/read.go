package mirror

import (
	"context"
	"time"

	"github.com/understudy-ha/understudy/plugins/nats/streamlog"
)

// read follows the stream as long as this node does not write it.
func (r *replica) read() {
	for r.life.Err() == nil {
		err := r.readOnce()
		r.mu.Lock()
		if r.ready {
			r.ready = false
			r.notifyRoleLocked()
		}
		reads := r.reader != nil
		if reads && err != nil {
			r.setFaultLocked(err)
		}
		r.mu.Unlock()
		if reads {
			select {
			case <-time.After(5 * retryFirst):
			case <-r.reread:
			case <-r.life.Done():
			}
			continue
		}
		select {
		case <-r.reread:
		case <-r.life.Done():
		}
	}
}

// readOnce reads until the stream is lost, or there is a reason to read it again.
func (r *replica) readOnce() error {
	ctx, cancel := context.WithCancel(r.life)
	defer cancel()
	found, err := r.findEnd(ctx)
	if err != nil {
		return err
	}
	r.mu.Lock()
	reader := r.reader
	if reader == nil {
		r.mu.Unlock()
		return nil
	}
	if !r.created.IsZero() && !r.created.Equal(found.created) || found.Sequence < reader.Last() {
		r.log.Warn("the mirror's stream has been deleted or restored", "stream", r.config.stream)
		reader.Rewind()
	}
	r.created = found.created
	resumes := reader.Last() > 0
	reader.SkipTo(found.First)
	after := reader.Last()
	r.readyLocked(reader, found.Sequence)
	r.mu.Unlock()

	over := make(chan struct{})
	defer close(over)
	go func() {
		select {
		case <-r.reread:
			cancel()
		case <-over:
		}
	}()
	lost := false
	err = r.stream.read(ctx, after, func(sequence uint64, f *streamlog.Frame) {
		r.mu.Lock()
		defer r.mu.Unlock()
		if lost || r.reader != reader {
			cancel()
			return
		}
		before := reader.Table()
		err := reader.Take(sequence, f)
		if after := reader.Table(); after != before && after.Position().Index == 1 && before.Len() > before.Notes() {
			r.log.Warn("a master has started with an empty stream, so the messages in flight that this node still had are discarded",
				"stream", r.config.stream, "master", f.Term.Node, "messages", before.Len()-before.Notes())
		}
		switch {
		case err == nil:
		case resumes || r.ready: // The servers may have gone back, and another master has written since.
			r.log.Warn("the mirror's stream does not continue from what this node has read, and is read again", "stream", r.config.stream, "error", err)
			reader.Rewind()
			lost = true
			cancel()
			return
		default:
			r.log.Warn("the mirror's stream lacks something; the next master writes down what it has", "stream", r.config.stream, "error", err)
		}
		r.readyLocked(reader, found.Sequence)
		r.notifyProgressLocked()
	})
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// readyLocked notes that the reader has read up to a sequence, if it has.
func (r *replica) readyLocked(reader *streamlog.Reader, sequence uint64) {
	if !r.ready && reader.Last() >= sequence {
		r.ready = true
		r.setFaultLocked(nil)
		r.notifyRoleLocked()
	}
}
