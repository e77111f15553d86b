package mirror

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/nats/streamlog"
)

// refusedError means that the stream has a later term.
type refusedError struct{ later cluster.Term }

func (e *refusedError) Error() string {
	return fmt.Sprintf("the later term %v has written already", e.later)
}

// lead makes this node the writer of a term. A term can be led only once.
func (r *replica) lead(ctx context.Context, term cluster.Term, backlogReason string) (cluster.Lead, error) {
	r.leading.Lock()
	defer r.leading.Unlock()
	if term.IsZero() || term.Node != r.config.node {
		return cluster.Lead{}, fmt.Errorf("that is no term of this node, which is %s (node.id)", r.config.node)
	}
	r.mu.Lock()
	due := r.becomeReaderLocked(errNotLeading(term))
	r.refusedBy = cluster.Term{}
	r.mu.Unlock()
	deliver(due)
	for fenced := false; ; {
		lead, err := r.claim(ctx, term, backlogReason, &fenced)
		var refused *refusedError
		switch {
		case err == nil:
			return lead, nil
		case errors.Is(err, errLed):
			return cluster.Lead{}, err
		case errors.As(err, &refused):
			r.mu.Lock()
			r.refusedBy = refused.later
			r.notifyRoleLocked()
			r.mu.Unlock()
			return cluster.Lead{}, err
		case ctx.Err() != nil || r.life.Err() != nil:
			return cluster.Lead{}, err
		}
		r.mu.Lock()
		r.setFaultLocked(err)
		r.mu.Unlock()
		wait.Sleep(ctx, 2*retryFirst)
	}
}

// errLed: the stream has the fence of the term already, and another call or process has written it.
var errLed = errors.New("this term has been led before; a new writer needs a new term")

// errConflict: the stream has grown since its end was found.
var errConflict = errors.New("another message came in between")

// claim reads the stream to its end and writes the fence. After an error that is neither errLed nor a *refusedError it may be tried again;
// fenced means that the fence may be there already.
func (r *replica) claim(ctx context.Context, term cluster.Term, backlogReason string, fenced *bool) (cluster.Lead, error) {
	found, err := r.findEnd(ctx)
	if err != nil {
		return cluster.Lead{}, err
	}
	if term.Less(found.Term) {
		return cluster.Lead{}, &refusedError{found.Term}
	}
	if err := r.readUpTo(ctx, found); err != nil {
		return cluster.Lead{}, err
	}
	r.mu.Lock()
	at := r.reader.Table().Position().Term
	if at == term && !*fenced {
		r.mu.Unlock()
		return cluster.Lead{}, errLed
	}
	if at != term {
		if term.Less(at) {
			r.mu.Unlock()
			return cluster.Lead{}, &refusedError{at}
		}
		if r.reader.Last() != found.Sequence {
			r.mu.Unlock()
			return cluster.Lead{}, errConflict
		}
		fence := r.reader.Fence(term, time.Now())
		r.mu.Unlock()
		*fenced = true
		storing, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		if err := r.stream.store(storing, fence); err != nil {
			if errors.Is(err, errFull) {
				r.makeRoomForFence(found, err) //nolint:contextcheck // it ends with the replica
			}
			return cluster.Lead{}, err // It may be there all the same; the next attempt finds it then.
		}
		found.Sequence = fence.Sequence()
		if err := r.readUpTo(ctx, found); err != nil {
			return cluster.Lead{}, err
		}
		r.mu.Lock()
		if at = r.reader.Table().Position().Term; at != term {
			r.mu.Unlock()
			return cluster.Lead{}, &refusedError{at}
		}
	}
	defer r.mu.Unlock()
	return r.becomeWriterLocked(found, backlogReason), nil
}

// readUpTo waits until the reader has read a message of a stream.
func (r *replica) readUpTo(ctx context.Context, to end) error {
	look := time.NewTicker(requestTimeout)
	defer look.Stop()
	for last := uint64(0); ; {
		r.mu.Lock()
		there := r.created.Equal(to.created)
		now, next := r.reader.Last(), r.progressLocked()
		r.mu.Unlock()
		if there && now >= to.Sequence {
			return nil
		}
		if !there {
			wake(r.reread)
		}
		select {
		case <-next:
		case <-look.C:
			if now == last {
				wake(r.reread) // The servers may have forgotten that this node reads.
				return fmt.Errorf("the messages after %d of the stream do not come", now)
			}
			last = now
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// becomeWriterLocked turns the reader into a writer, after it has read the fence of this node's term.
func (r *replica) becomeWriterLocked(found end, backlogReason string) cluster.Lead {
	if !r.reader.Whole(found.First) {
		r.log.Warn("the mirror's stream did not have everything; this node writes down what it has, and messages may be missing", "stream", r.config.stream)
	}
	frame, room := r.stream.limits()
	r.writer, r.reader = streamlog.NewWriter(r.reader, found.First, frame, room), nil
	r.ready = false
	r.setFaultLocked(nil)
	wake(r.reread) // there is nothing to read any more
	wake(r.written)
	r.notifyRoleLocked()

	table := r.writer.Table()
	var lead cluster.Lead
	lead.Entries, lead.Backlog = table.SplitBacklog(backlogReason)
	for _, sealed := range table.Log().Seals.Ends {
		lead.Ended, lead.Sealed = append(lead.Ended, sealed.Term), sealed
	}
	r.log.Info("mirror: leading", "term", r.writer.Term().String(), "sealed", lead.Sealed.String(), "inflight", table.Len())
	return lead
}

func errNotLeading(term cluster.Term) error {
	return fmt.Errorf("this node does not write term %v", term)
}

// follow ends the writing.
func (r *replica) follow() (refusedBy cluster.Term) {
	r.mu.Lock()
	due := r.becomeReaderLocked(errors.New("this node follows"))
	refusedBy, r.refusedBy = r.refusedBy, cluster.Term{}
	r.mu.Unlock()
	deliver(due)
	return refusedBy
}

// becomeReaderLocked turns the writer, if there is one, into a reader, and refuses the pending changes.
func (r *replica) becomeReaderLocked(why error) (due []settlement) {
	if r.writer == nil {
		return nil
	}
	r.reader, r.writer = r.writer.End(), nil
	for _, w := range r.waiting {
		w.result, w.err = cluster.NotLeading, why
		due = append(due, w.settlement)
	}
	r.waiting = nil
	wake(r.reread)
	r.notifyRoleLocked()
	return due
}
