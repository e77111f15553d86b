package adapter

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// At a takeover this node's store of failed messages and the mirror are brought into agreement, in both directions.

// storeScan is the state of the first reading of the failed-message store in a run, which goes on beside the workflows. It is safe for
// concurrent use.
type storeScan struct {
	// listed is closed when all messages of the store are idle messages of the run.
	listed chan struct{}

	mu sync.Mutex
	// storedSince are the messages that this run has stored during the reading. Guarded by mu.
	storedSince map[string]bool
	// unproven are the messages that only this node's store had when the run began, although another node has led since they failed.
	// That node may have finished them. Guarded by mu.
	unproven map[string]bool
}

func (s *storeScan) noteUnproven(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unproven[id] = true
}

// unprovenWarning warns of waiting messages that another node may have finished; nil if there are none.
func (s *storeScan) unprovenWarning(waiting map[string]idleMessage) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	count, first := 0, ""
	for id := range s.unproven {
		if _, waits := waiting[id]; waits {
			if count++; first == "" || id < first {
				first = id
			}
		}
	}
	if count == 0 {
		return nil
	}
	return fmt.Errorf("%d of them, %s for one, were on this node's disk only when it began to lead, and another node has led since they failed: that may "+
		"have finished them, so ask their receivers before you retry them", count, first)
}

// noteStored is called before this run puts a message into the store, which may be read at the same time.
func (s *storeScan) noteStored(id string) {
	select {
	case <-s.listed:
	default:
		s.mu.Lock()
		defer s.mu.Unlock()
		s.storedSince[id] = true
	}
}

func (s *storeScan) hasStored(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.storedSince[id]
}

// adopt takes over a failed message that only the mirror has: it failed on another node.
func (r *run) adopt(u *unit, e Entry) {
	r.idle.add(e, idleStored)
	u.counters.stored.Add(1)
	channel := u.channel.id
	r.afterStart(func() { r.withStored(e.MessageID, func(ctx context.Context) { r.storeAdopted(ctx, channel, e) }) })
}

// storeAdopted copies a failed message from the mirror into this node's store, or updates its last failure there. The mirror keeps a
// message that the store cannot take.
func (r *run) storeAdopted(ctx context.Context, channel string, e Entry) {
	if r.options.Failed == nil {
		return
	}
	adopted := idleMessage{Entry: e, status: idleStored}.failedMessage().Failed
	if known, err := r.options.Failed.Get(ctx, e.MessageID); err == nil && known.Attempts >= adopted.Attempts {
		r.idle.dropPayload(e.MessageID)
		return
	}
	adopted.Channel = channel
	err := r.storeFailed(ctx, adopted)
	if err != nil {
		r.adapter.log.Error("a failed message of another node could not be stored here, the mirror alone has it",
			"workflow", e.WorkflowID, "message-id", e.MessageID, "error", err)
		return
	}
	r.idle.dropPayload(e.MessageID)
}

// withStored runs do with the flight of a message entered, if the message is still stored.
func (r *run) withStored(id string, do func(context.Context)) {
	// The takeover may still have the flight for a moment, and so may a retry of an operator.
	if !r.flights.enter(r.receiving, id) {
		return
	}
	defer r.flights.leave(id)
	if r.idle.statusOf(id) == idleStored {
		do(r.receiving)
	}
}

// takeOverStored compares this node's store with entries, the mirror's content at the takeover. The function that it returns removes
// messages that another node has dealt with meanwhile, and gives the mirror those that it has lost. With a mirror this runs after the
// workflows have started, because a disk takes longer to read thousands of messages than a takeover may take.
func (a *Adapter) takeOverStored(r *run, entries map[string]Entry) (settle func()) {
	succeeds := r.Succeeds
	if !r.Unmirrored && a.options.RemoveFinished != nil {
		succeeds = a.options.RemoveFinished(r.receiving) || succeeds
	}
	list, err := r.options.Failed.List(r.receiving)
	if r.receiving.Err() != nil {
		return func() {}
	}
	if err != nil {
		a.log.Error("some messages of the failed-message store cannot be read", "error", err)
	}
	var rest []func()
	for _, f := range list {
		if r.storeScan.hasStored(f.MessageID) {
			continue // it failed just now, and is known
		}
		l := r.loops.get(f.Workflow)
		e, mirrored := entries[f.MessageID]
		f.Receipt = cmp.Or(e.Receipt, f.Receipt)
		if !mirrored && succeeds {
			f.PossibleDuplicate = true
			r.storeScan.noteUnproven(f.MessageID)
		}
		// It was tried again on another node, or its source has delivered it again before this node knew it.
		if mirrored && e.State != cluster.EntryHeld || r.flights.tryEnter(f.MessageID) != nil {
			rest = append(rest, func() { r.background.Go(func() { a.forgetUnlessStored(r, f.MessageID) }) })
			continue
		}
		switch {
		case l == nil && !mirrored && a.unit(f.Workflow) != nil: // it is stopped, and its messages wait
		case l == nil && !mirrored:
			a.strays.Add(1)
		case !mirrored:
			rest = append(rest, func() { r.withStored(f.MessageID, func(context.Context) { a.remirror(l, f) }) })
		}
		r.putStored(idleMessage{Entry: f.entry(), status: idleStored, storeOnly: !mirrored})
		r.flights.leave(f.MessageID)
	}
	close(r.storeScan.listed)
	return func() {
		for _, do := range rest {
			if r.receiving.Err() != nil {
				return
			}
			do()
		}
	}
}

// forgetUnlessStored waits for the end of a message that is under way, and then removes it from the store, unless it has failed again.
func (a *Adapter) forgetUnlessStored(r *run, id string) {
	if !r.flights.enter(r.receiving, id) {
		return
	}
	defer r.flights.leave(id)
	if r.idle.statusOf(id) != idleStored {
		a.forgetStored(r.ctx, r, id)
	}
}

// putStored makes a message idle as a stored one, whatever its status was before.
func (r *run) putStored(idle idleMessage) {
	before, was := r.idle.takeWaiting(idle.MessageID)
	r.idle.put(idle)
	if was {
		r.gauge(before).Add(-1)
		r.partsLeft(before, partStored)
	}
	r.gauge(idle).Add(1)
}

// remirror gives the mirror a message that only the store has, unless the mirror knows that it is done.
func (a *Adapter) remirror(l *loop, f Failed) {
	r := l.run
	whole, err := r.options.Failed.Get(r.ctx, f.MessageID)
	if err != nil {
		l.workflow.log.Error("a message of the failed-message store cannot be read", "message-id", f.MessageID, "error", err)
		return
	}
	whole.PossibleDuplicate = f.PossibleDuplicate
	entry := whole.entry()
	entry.Payload = whole.Payload
	done, err := l.intoMirror(r.ctx, entry)
	switch {
	case err != nil:
		return // this node stops leading, and tries again in its next term
	case done:
		a.log.Info("a failed message was finished by another node", "message-id", f.MessageID)
		if idle, found := r.idle.takeWaiting(f.MessageID); found {
			r.gauge(idle).Add(-1)
		}
		a.forgetStored(r.ctx, r, f.MessageID)
		return
	}
	if mirrored, err := l.mirrorFailed(f.MessageID, entry.Reason); err == nil && mirrored {
		r.idle.put(idleMessage{Entry: f.entry(), status: idleStored})
	}
}
