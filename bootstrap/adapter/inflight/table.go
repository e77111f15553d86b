// Package inflight is the table of the messages in flight on a master.
//
// A message has one row, under its id. It is either claimed, and then only the holder of the [Claim] works on it, or it waits: for its
// source, for an operator, or for the start of its workflow. Moving a waiting message needs its claim, so no id is under way twice and no
// operator races with a worker.
package inflight

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/record"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
)

// Table is safe for concurrent use. The zero value is empty.
type Table struct {
	mu   sync.Mutex // guards the other fields and all rows
	rows map[string]*row
	// counts has the number of waiting messages by workflow and status.
	counts map[string]*[flow.Statuses]int
	// awaitingRepeat counts, by workflow, the messages that are held until their senders repeat them.
	awaitingRepeat map[string]int
	// postponed has the failed messages that get another attempt, by their ids. postponedAdded is nil unless a caller waits for one.
	postponed      map[string]Postponed
	postponedAdded chan struct{}
	// lines has those of order-by, by workflow.
	lines map[string]*lines
	// tallies are by workflow. remembered counts the Endings that rows have been given since they were last limited.
	tallies    map[string]*stats.Tally
	remembered int
	// puts numbers the waiting messages.
	puts int
	// backlog is nil if the table is complete. It may be read without the lock.
	backlog atomic.Pointer[backlog]
}

// row is everything that is known about one id. A row with nothing in it is removed.
type row struct {
	claim   *Claim
	waiting *Waiting
	// standing is nil unless the message is in a line.
	standing *standing
	// deliveries are open until an operator decides about the message, or their workflow stops.
	deliveries []delivery
	// splits are its split-off parts, and splitMemos the ids of those that have a memo in the mirror.
	splits     flow.Splits
	splitMemos []string
	// undelivered says that the message was in flight when the term began, and no source has delivered it since. It may be done by now.
	undelivered bool
	tallied     tallied
}

// Waiting is a message that no worker has.
type Waiting struct {
	flow.Record
	Status flow.Status
	// StoreOnly says that the failed-message store has the message, and the mirror does not.
	StoreOnly bool
	// Interrupted says that its last retry or release did not finish, so its entry may no longer be held as failed.
	Interrupted bool
	// NotRetried is why a postponed message waits for an operator after all, or "".
	NotRetried string
	// Original is set for a copy from the history that waits for its turn.
	Original string
	// arrived says that its source has delivered it, and the delivery is on its way to a worker.
	arrived bool
	number  int
}

// edit changes the row of an id under the lock. The row exists during the call.
func (t *Table) edit(id string, change func(*row)) {
	t.lockFor(id)
	defer t.mu.Unlock()
	r := t.rows[id]
	if r == nil {
		if t.rows == nil {
			t.rows, t.counts = map[string]*row{}, map[string]*[flow.Statuses]int{}
		}
		r = &row{}
		t.rows[id] = r
	}
	change(r)
	t.pruneLocked(id, r)
}

// editKnown is edit for an id that has a row; for any other it does nothing.
func (t *Table) editKnown(id string, change func(*row)) {
	t.lockFor(id)
	defer t.mu.Unlock()
	if r := t.rows[id]; r != nil {
		change(r)
		t.pruneLocked(id, r)
	}
}

func (t *Table) pruneLocked(id string, r *row) {
	t.updateLineLocked(id, r)
	t.moveLocked(id, r, r.counter())
	if r.isEmpty() {
		delete(t.rows, id)
	}
}

func (r *row) isEmpty() bool {
	isTallied := r.tallied.works > 0 || r.tallied.isRemembered()
	return r.claim == nil && r.waiting == nil && len(r.deliveries) == 0 && len(r.splits) == 0 && !r.undelivered && !isTallied
}

// setWaitingLocked is the only place that changes what a row waits for, so that the counts cannot drift.
func (t *Table) setWaitingLocked(r *row, w *Waiting) {
	t.indexPostponedLocked(r.waiting, w)
	if old := r.waiting; old != nil {
		t.counts[old.WorkflowID][old.Status]--
		t.countRepeatLocked(old, -1)
	}
	if r.waiting = w; w != nil {
		if t.counts[w.WorkflowID] == nil {
			t.counts[w.WorkflowID] = new([flow.Statuses]int)
		}
		t.counts[w.WorkflowID][w.Status]++
		t.countRepeatLocked(w, 1)
	}
}

func (t *Table) countRepeatLocked(w *Waiting, change int) {
	if w.Status != flow.OnHold || !w.AwaitsRepeat() {
		return
	}
	if t.awaitingRepeat == nil {
		t.awaitingRepeat = map[string]int{}
	}
	t.awaitingRepeat[w.WorkflowID] += change
}

// Put makes a message wait, whatever it waited for before. The caller has its claim, or no worker runs yet.
func (t *Table) Put(w Waiting) {
	t.edit(w.MessageID, func(r *row) {
		t.puts++
		w.arrived, w.number = false, cmp.Or(w.number, t.puts) // a message that is put back keeps its place

		if r.claim != nil && r.claim.SentElsewhere() { // MarkSent may have come after the last step of its worker
			w.Merge(ports.SentElsewhere())
		}
		r.keepPlace(&w)
		t.setWaitingLocked(r, &w)
	})
}

// Get returns a waiting message. Its status is NotWaiting if there is none.
func (t *Table) Get(id string) (w Waiting) {
	t.editKnown(id, func(r *row) {
		if r.waiting != nil {
			w = *r.waiting
		}
	})
	return w
}

// Count returns how many messages of a workflow have a status.
func (t *Table) Count(workflow string, status flow.Status) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.countLocked(workflow, status)
}

func (t *Table) countLocked(workflow string, status flow.Status) (n int) {
	if counts := t.counts[workflow]; counts != nil {
		n = counts[status]
	}
	if b := t.backlog.Load(); b != nil && status == flow.InStore {
		n += int(b.counts[workflow])
	}
	return n
}

// Workflows returns the ids of the workflows that have had waiting messages.
func (t *Table) Workflows() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	ids := slices.Collect(maps.Keys(t.counts))
	if b := t.backlog.Load(); b != nil {
		ids = slices.AppendSeq(ids, maps.Keys(b.counts))
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Pending returns the ids of a workflow's messages with a status, in the order of their arrival, except those whose delivery is on its
// way to a worker.
func (t *Table) Pending(workflow string, status flow.Status) []string {
	if t.Count(workflow, status) == 0 {
		return nil
	}
	var found []Waiting
	t.Each(func(_ string, w *Waiting, _ Owner) {
		if w != nil && w.WorkflowID == workflow && w.Status == status && !w.arrived {
			found = append(found, *w)
		}
	})
	slices.SortFunc(found, func(a, b Waiting) int { return cmp.Or(flow.ByArrival(&a.Record, &b.Record), a.number-b.number) })
	ids := make([]string, len(found))
	for i := range found {
		ids[i] = found[i].MessageID
	}
	return ids
}

// Each calls see under the table's lock for every message that waits or is claimed. w is nil unless it waits, and owner is nil unless a
// worker has it.
func (t *Table) Each(see func(id string, w *Waiting, owner Owner)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, r := range t.rows {
		r.show(id, see)
	}
}

// One is Each for one id.
func (t *Table) One(id string, see func(id string, w *Waiting, owner Owner)) {
	t.editKnown(id, func(r *row) { r.show(id, see) })
}

func (r *row) show(id string, see func(id string, w *Waiting, owner Owner)) {
	switch {
	case r.claim != nil:
		see(id, r.waiting, r.claim.owner)
	case r.waiting != nil:
		see(id, r.waiting, nil)
	}
}

// HasWorker reports whether a worker has the message.
func (t *Table) HasWorker(id string) (has bool) {
	t.editKnown(id, func(r *row) { has = r.claim != nil && r.claim.owner != nil })
	return has
}

// MarkSent notes that another node may have delivered a message. It reports whether the message waits or is claimed.
func (t *Table) MarkSent(id string) (found bool) {
	t.editKnown(id, func(r *row) {
		if r.waiting != nil {
			r.waiting.Merge(ports.SentElsewhere())
			found = true
		}
		if r.claim != nil {
			r.claim.sentElsewhere.Store(true)
			found = true
		}
	})
	return found
}

// Differs reports whether the id belongs to a message with other content, which waits or is with a worker.
func (t *Table) Differs(id, digest string) (differs bool) {
	t.editKnown(id, func(r *row) {
		differs = r.waiting != nil && record.Differ(digest, record.Receipt(r.waiting.Receipt).Digest()) ||
			r.claim != nil && r.claim.owner != nil && record.Differ(digest, r.claim.owner.Digest())
	})
	return differs
}
