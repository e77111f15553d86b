package worker

import (
	"slices"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/flow"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
)

// This file sends the lookups of a group together. Each message still passes the service alone, which then has its result already.

// lookup identifies the call of a service for a task.
type lookup struct {
	task    *task
	service int
}

// prefetched is the result of a lookup, and its share of the round trip.
type prefetched struct {
	result []byte
	took   time.Duration
}

// prefetch fills w.prefetched and the previews for at most limit tasks at the front of the queue, which keep their places. It returns their
// number.
func (w *worker) prefetch(limit int, pace flow.Pace) (tasks int) {
	workflow := w.loop.Workflow
	if !pace.LooksAhead && !workflow.Policy.Hooked {
		return 0
	}
	for i := 0; i <= len(workflow.Services) && limit > 1; i++ {
		isService, hooked := i < len(workflow.Services), len(workflow.hookedAt(i)) > 0
		previews := hooked && i <= workflow.Uncounted
		// An agent may refuse or change a message, so a lookup behind it waits for its answer.
		if fetches := !hooked && pace.LooksAhead && isService && workflow.Services[i].Prefetch != nil; previews || fetches {
			taken := w.takeUpTo(i, limit)
			if previews {
				w.loop.previewTasks(i, taken)
			} else {
				w.fetch(i, slices.DeleteFunc(slices.Clone(taken), func(t *task) bool { return !t.mayPrefetch(i) }))
			}
			for _, t := range taken {
				t.enqueue()
			}
			w.loop.queue.pushFront(taken)
			tasks, limit = len(taken), len(taken)
		}
		// No message may pass a lookup before the branches of the earlier ones are known, because their receivers may change its table.
		if pace.Selective && isService && workflow.Policy.Services[i].LooksUp {
			break
		}
	}
	return tasks
}

// takeUpTo takes tasks from the queue, and runs their services before this one. It stops after the first task that may end a group.
func (w *worker) takeUpTo(service, limit int) (taken []*task) {
	for began, bytes := time.Now(), int64(0); len(taken) < limit && bytes < maxGroupBytes && time.Since(began) < maxPreparation; {
		t := w.prepareNext(service)
		if t == nil {
			break
		}
		taken, bytes = append(taken, t), bytes+t.size()
		if !t.message.IsPreparing() && !t.isEnding() {
			break
		}
	}
	return taken
}

// mayPrefetch reports whether the task is about to give a single part to a service.
func (t *task) mayPrefetch(service int) bool {
	if r, serves := t.request.(flow.Serve); !serves || r.Service != service || !t.message.IsPreparing() {
		return false
	}
	w, batches := t.loop.Workflow, t.payload.Batches()
	return len(batches) == 1 && batches[0].Parts() == 1 && t.checkCredentials(w.Credentials.readBy[w.Services[service].ID], batches...) == nil
}

// fetch makes the lookups of tasks in one call. An order for any of them interrupts it.
func (w *worker) fetch(service int, tasks []*task) {
	if len(tasks) < 2 || w.loop.halted() != nil {
		return
	}
	defer func() { _ = recover() }() // the message that has caused a panic fails in its own call
	s, batches := &w.loop.Workflow.Services[service], make([]ports.Batch, len(tasks))
	for i, t := range tasks {
		batches[i] = t.payload.Batches()[0]
		t.claim.Carry(t, w.cancel)
		defer w.detach(t)
		t.progress.setStep(&s.ID)
		defer t.progress.setStep(nil)
	}
	start := stats.Now()
	results := s.Prefetch(w.ctx, batches)
	took := stats.Now() - start
	if w.prefetched == nil {
		w.prefetched = map[lookup]prefetched{}
	}
	for i, result := range results {
		w.prefetched[lookup{tasks[i], service}] = prefetched{result: result, took: took / time.Duration(len(results))}
	}
}
