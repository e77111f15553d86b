package inflight

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
)

// Claim is the lock on the id of a message. Its holder alone works on the message.
type Claim struct {
	table *Table
	id    string
	// released is made by the first goroutine that waits for the claim. It, owner and interrupt are guarded by the table's lock.
	released  chan struct{}
	owner     Owner
	interrupt func()
	// hasTurn is set if the message may run in its line. hasPassedTurn takes it out of the line. They are guarded likewise.
	hasTurn, hasPassedTurn bool
	// failures is how often the message had failed when Take took it from the failed messages. It is guarded likewise.
	failures int
	// queuedIn is the id of the workflow that has queued the message for its workers, or nil.
	queuedIn atomic.Pointer[string]

	drop          atomic.Pointer[Drop]
	fail          atomic.Pointer[FailOrder]
	sentElsewhere atomic.Bool
}

// Owner is the work on a message. Its methods are called from any goroutine, under the table's lock.
type Owner interface {
	// Digest is Delivery.Digest of the message.
	Digest() string
	Progress() Progress
}

// Progress is how far a worker has come with a message.
type Progress struct {
	Workflow string
	// At is the step that has the message now, Step the last service that has finished. Either may be empty.
	At, Step string
	// Route is the flow.Bookmark.Route of Step.
	Route string
	// Producing says that a produce is under way, or was.
	Producing bool
	// Reason is why the message makes no progress; empty if nothing hinders it.
	Reason   string
	Received time.Time
	// Due is when its last planned wait ends or has ended; zero if it has had none.
	Due time.Time
}

// TryClaim claims an id. If that is claimed already, it returns nil and a channel that is closed when the id is free.
func (t *Table) TryClaim(id string) (claim *Claim, released <-chan struct{}) {
	t.edit(id, func(r *row) {
		if r.claim == nil {
			claim = &Claim{table: t, id: id}
			r.claim = claim
			return
		}
		if r.claim.released == nil {
			r.claim.released = make(chan struct{})
		}
		released = r.claim.released
	})
	return claim, released
}

// ClaimNew is TryClaim, Claim.Queue, Claim.OnOrder and Begin for an id that the table does not have. For any other id it returns nil.
func (t *Table) ClaimNew(workflow *string, id string, onOrder func()) (claim *Claim) {
	t.edit(id, func(r *row) {
		if r.isEmpty() {
			claim = &Claim{table: t, id: id, interrupt: onOrder}
			claim.Queue(workflow)
			r.claim, r.tallied = claim, tallied{workflow: *workflow, works: 1}
		}
	})
	return claim
}

// Claim waits until an id is free, and claims it. It returns nil if ctx ends first.
func (t *Table) Claim(ctx context.Context, id string) *Claim {
	for {
		claim, released := t.TryClaim(id)
		if claim != nil {
			return claim
		}
		select {
		case <-released:
		case <-ctx.Done():
			return nil
		}
	}
}

// Release frees the id. From then on no drop interrupts the holder.
func (c *Claim) Release() {
	c.table.editKnown(c.id, func(r *row) {
		if c.released != nil {
			close(c.released)
		}
		if order := c.fail.Load(); order != nil {
			close(order.Done)
		}
		r.claim = nil
	})
}

// Queue records that the message waits for a worker of a workflow. The id must not change.
func (c *Claim) Queue(workflow *string) { c.queuedIn.Store(workflow) }

// CountQueued returns, by workflow, the number of queued messages that no worker has taken yet. Table.Each does not show their workflow.
func (t *Table) CountQueued() map[string]int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	counts := map[string]int64{}
	for _, r := range t.rows {
		if r.claim == nil || r.claim.owner != nil || r.waiting != nil {
			continue
		}
		if workflow := r.claim.queuedIn.Load(); workflow != nil {
			counts[*workflow]++
		}
	}
	return counts
}

// Carry records which worker has the message, and how a drop interrupts the work on it. owner is nil while the message waits for a worker.
// interrupt may be nil; it is called at once if a drop has come first.
func (c *Claim) Carry(owner Owner, interrupt func()) {
	c.table.mu.Lock()
	defer c.table.mu.Unlock()
	if c.owner, c.interrupt = owner, interrupt; interrupt != nil && c.drop.Load() != nil {
		interrupt()
	}
}

// OnOrder replaces the function that Carry was given. It is called under the table's lock, for later orders only.
func (c *Claim) OnOrder(interrupt func()) {
	c.table.mu.Lock()
	defer c.table.mu.Unlock()
	c.interrupt = interrupt
}

// Dropping returns the order to drop the message, or nil.
func (c *Claim) Dropping() *Drop { return c.drop.Load() }

// SentElsewhere reports whether Table.MarkSent was called during the claim.
func (c *Claim) SentElsewhere() bool { return c.sentElsewhere.Load() }

// Take ends the wait of the message and returns it, if it has one of these statuses. Otherwise found is false, and w has its status.
func (c *Claim) Take(statuses ...flow.Status) (w Waiting, found bool) {
	c.table.editKnown(c.id, func(r *row) {
		if r.waiting == nil {
			return
		}
		if w, found = *r.waiting, slices.Contains(statuses, r.waiting.Status); found {
			c.table.setWaitingLocked(r, nil)
		}
		if found && w.Status == flow.InStore {
			c.failures = max(1, w.Failed().Attempts)
		}
	})
	return w, found
}

// Failures returns how often a message that is being retried has failed before, and 0 for any other message.
func (t *Table) Failures(id string) (n int) {
	t.editKnown(id, func(r *row) {
		if r.claim != nil {
			n = r.claim.failures
		}
	})
	return n
}

// Admit returns what is known of a message that a workflow's source has delivered. If the message waits for that delivery, its wait ends.
func (c *Claim) Admit(workflow string, sender record.SenderTag) (known flow.Known) {
	c.table.editKnown(c.id, func(r *row) {
		known.Splits, known.Sender, known.AwaitingRepeat = r.splits.Clone(), sender, c.table.awaitingRepeat[workflow]
		if w := r.waiting; w != nil {
			known.Status, known.Record, known.Elsewhere = w.Status, w.Record, w.WorkflowID != workflow
			if known.Continues() {
				c.table.setWaitingLocked(r, nil)
			}
		}
	})
	return known
}
