package cachesync

import (
	"fmt"
	"sync"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/loggroup"
)

// writeBytes limits the size of one write to the store. A single group may be larger, and is never divided.
const writeBytes = 8 << 20

// partBytes limits the size of the chunks in which a replacement table is written.
const partBytes = 1 << 20

// journal writes the table's changes to the store, in order, one write at a time. Changes that are queued during a write share the next
// fsync (group commit). Without a store nothing is queued and everything counts as written.
type journal struct {
	store    Store
	logStore LogStore // store, if it gets groups; otherwise nil
	wake     chan struct{}
	ended    chan struct{} // closed when run has returned

	// The fields below are guarded by Replicator.mu.

	mu         *sync.Mutex
	afterWrite func()
	queue      journalQueue
	spare      journalQueue // the previous batch's slices, for reuse
	bytes      int
	writer     writer
	// replacing suppresses groups, because a replacement table that contains them is about to be queued.
	replacing bool
	// due is set when run should write the queue.
	due bool
	// queued and written count items since the start. A ticket is a value of queued; its items are stored once written >= ticket.
	queued, written uint64
	// durable is the position up to which the table is in the store.
	durable  cluster.Position
	moved    *sync.Cond // on Replicator.mu: written has grown, or the journal has ended
	stopping bool
	failed   error
}

// writer identifies which goroutine is writing to the store.
type writer int

const (
	// noWriter: no write is in progress.
	noWriter writer = iota
	// caller: a caller of awaitLocked writes what it waits for.
	caller
	// background: run writes, and calls after when it is done.
	background
)

// journalQueue is what has yet to be written. changes has the effect of each operation in the groups of items, in order.
type journalQueue struct {
	items   []journalItem
	changes []ledger.Change
}

// next splits off what one write takes: consecutive groups, or one other item.
func (q journalQueue) next() (write, rest journalQueue) {
	items, changes, size := 0, 0, 0
	for _, item := range q.items {
		if item.group == nil || items > 0 && size+item.bytes > writeBytes {
			break
		}
		items++
		changes += len(item.group.Entries())
		size += item.bytes
	}
	items = max(items, 1)
	return journalQueue{q.items[:items], q.changes[:changes]}, journalQueue{q.items[items:], q.changes[changes:]}
}

// emptied returns an empty queue with the same memory.
func (q journalQueue) emptied() journalQueue {
	clear(q.items)
	clear(q.changes)
	return journalQueue{q.items[:0], q.changes[:0]}
}

// journalItem holds exactly one of: a group with its size, a replacement table, a chunk of a replacement table, or a promise.
type journalItem struct {
	group   *loggroup.Group
	bytes   int
	table   *ledger.Snapshot
	part    *ledger.Chunk
	promise *Promise
}

func newJournal(store Store, mu *sync.Mutex, afterWrite func()) *journal {
	return &journal{store: store, mu: mu, afterWrite: afterWrite, wake: make(chan struct{}, 1), ended: make(chan struct{}), moved: sync.NewCond(mu)}
}

// fault returns why the store cannot write at the moment, or nil.
func (j *journal) fault() error {
	if j.store == nil {
		return nil
	}
	return j.store.Fault()
}

func (j *journal) addLocked(item journalItem) {
	j.queue.items = append(j.queue.items, item)
	j.queued++
}

// goLocked wakes run to write the queue.
func (j *journal) goLocked() {
	if j.store != nil {
		j.due = true
		j.wakeUp()
	}
}

func (j *journal) wakeUp() {
	select {
	case j.wake <- struct{}{}:
	default:
	}
}

// changedLocked records the effect of an operation that the table has just applied. loggedLocked must follow with its group before the lock
// is released.
func (j *journal) changedLocked(table *ledger.Table, op *cluster.Op) {
	if j.store != nil && !j.replacing {
		j.queue.changes = append(j.queue.changes, table.Changed(op))
	}
}

// loggedLocked queues a group. goLocked starts the write.
func (j *journal) loggedLocked(group *loggroup.Group) {
	if j.store == nil || j.replacing {
		return
	}
	size := group.Size()
	j.bytes += size
	j.addLocked(journalItem{group: group, bytes: size})
}

// replacedLocked queues a table that replaces the stored one, and starts the write.
func (j *journal) replacedLocked(table *ledger.Table) {
	if j.store == nil {
		return
	}
	j.addLocked(journalItem{table: table.Snapshot()})
	j.goLocked()
}

// partLocked queues one chunk of a replacement table. Writing chunks as they arrive makes a large table durable soon after its last chunk.
func (j *journal) partLocked(part *ledger.Chunk) {
	if j.store == nil {
		return
	}
	j.addLocked(journalItem{part: part})
	j.goLocked()
}

func (j *journal) promisedLocked(promise Promise) {
	if j.store == nil {
		return
	}
	j.addLocked(journalItem{promise: &promise})
	j.goLocked()
}

// awaitLocked waits until all items up to ticket are in the store. If no other goroutine is writing, the caller writes them, which saves
// two goroutine switches. It fails if another goroutine is stuck in the store, so that one stuck write does not block every caller.
func (j *journal) awaitLocked(ticket uint64) error {
	for j.written < ticket && j.failed == nil {
		if j.writer == noWriter {
			j.writeLocked(ticket, caller)
			continue
		}
		if fault := j.fault(); fault != nil {
			return fault
		}
		j.moved.Wait()
	}
	if j.written >= ticket {
		return nil
	}
	return j.failed
}

// writeLocked writes the queue at least up to ticket. It releases the lock during each write.
func (j *journal) writeLocked(ticket uint64, by writer) {
	j.writer = by
	for j.written < ticket && j.failed == nil {
		batch := j.queue
		j.queue, j.spare = j.spare, journalQueue{}
		for rest := batch; len(rest.items) > 0 && j.failed == nil; {
			var next journalQueue
			next, rest = rest.next()
			j.mu.Unlock()
			err := j.write(next)
			j.mu.Lock()
			if err != nil {
				j.failLocked(fmt.Errorf("the mirror's store has failed: %w", err))
				break
			}
			j.writtenLocked(next.items)
			j.afterWrite()
		}
		j.spare = batch.emptied()
	}
	j.writer = noWriter
	j.moved.Broadcast()
}

// lookLocked wakes the waiting callers if the store is stuck, so that they fail.
func (j *journal) lookLocked() {
	if j.fault() != nil {
		j.moved.Broadcast()
	}
}

// stopLocked lets run return when everything is written.
func (j *journal) stopLocked() {
	j.stopping = true
	j.goLocked()
}

// run writes, in the background, the items that no caller waits for. After stopLocked it writes the remaining items and returns. It calls
// after, without the lock, whenever it has written something.
func (j *journal) run(after func()) {
	defer close(j.ended)
	for {
		j.mu.Lock()
		for j.writer != noWriter && j.failed == nil {
			j.moved.Wait() // the writing caller may leave items in the queue
		}
		before := j.written
		if j.due {
			j.due = false
			j.writeLocked(j.queued, background)
		}
		done := j.failed != nil || j.stopping && j.written == j.queued
		if done {
			j.failLocked(ErrClosed)
		}
		wrote := j.written > before
		j.mu.Unlock()
		if wrote {
			after()
		}
		if done {
			return
		}
		<-j.wake
	}
}

// failLocked marks the journal as failed and wakes the waiting callers. The first error is kept.
func (j *journal) failLocked(err error) {
	if j.failed == nil {
		j.failed = err
	}
	j.moved.Broadcast()
	j.wakeUp()
}

// write passes a result of journalQueue.next to the store.
func (j *journal) write(next journalQueue) error {
	switch first := next.items[0]; {
	case first.table != nil:
		for part := range first.table.Chunks(partBytes) {
			if err := j.store.Replace(&part); err != nil {
				return err
			}
		}
		return nil
	case first.part != nil:
		return j.store.Replace(first.part)
	case first.promise != nil:
		return j.store.Keep(*first.promise)
	}
	if j.logStore == nil {
		return j.store.Append(next.changes)
	}
	groups := make([]*loggroup.Group, len(next.items))
	for i, item := range next.items {
		groups[i] = item.group
	}
	return j.logStore.AppendGroups(groups, next.changes)
}

func (j *journal) writtenLocked(items []journalItem) {
	for i := range items {
		switch item := &items[i]; {
		case item.table != nil:
			j.durable = item.table.Position()
		case item.part != nil && item.part.Last:
			j.durable = item.part.Position
		case item.group != nil:
			j.durable = item.group.Last()
			j.bytes -= item.bytes
		}
	}
	j.written += uint64(len(items))
}
