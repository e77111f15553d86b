package queues

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/wait"
)

// retryPause is the pause after a change for which the mirror had no room.
const retryPause = 200 * time.Millisecond

// change is a list of operations that belong together.
type change struct {
	ops []cluster.Op
	// repeats is set if the operations are sent again until the mirror has accepted or refused each.
	repeats bool
	// apply gets the results, with the lock held. done is closed after that.
	apply func([]ports.CommitResult)
	done  chan struct{}
}

// journal commits the changes of all queues of a term. The mirror gets them in the order of submit, and they are applied in that order, so
// the queues in memory are equal to those in the mirror. Changes that wait together share a commit. Only the end of the term interrupts one.
type journal struct {
	options *Options
	// mu is the lock of the Set. It guards waiting and running.
	mu      *sync.Mutex
	waiting []*change
	running bool
	worker  sync.WaitGroup
	// applied is called after each commit, with the lock held.
	applied func()
}

// submit is called with the lock held.
func (j *journal) submit(c *change) *change {
	c.done, j.waiting = make(chan struct{}), append(j.waiting, c)
	if !j.running && j.options.Work.Err() == nil {
		j.running = true
		j.worker.Go(j.run)
	}
	return c
}

// await returns nil when a change has been applied. After an error the change may still be.
func (j *journal) await(ctx context.Context, c *change) error {
	select {
	case <-c.done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-j.options.Work.Done():
		return context.Cause(j.options.Work) //nolint:contextcheck // the end of the term is the reason
	}
}

func (j *journal) run() {
	for batch := j.take(); len(batch) > 0; batch = j.take() {
		if !j.commit(batch) && !wait.Sleep(j.options.Work, retryPause) {
			return
		}
	}
}

func (j *journal) take() (batch []*change) {
	j.mu.Lock()
	defer j.mu.Unlock()
	batch, j.waiting, j.running = j.waiting, nil, len(j.waiting) > 0
	return batch
}

// commit returns false if a change has to be repeated.
func (j *journal) commit(batch []*change) bool {
	var ops []cluster.Op
	for _, c := range batch {
		ops = append(ops, c.ops...)
	}
	var results []ports.CommitResult
	if err := j.options.Halted(); err != nil {
		results = slices.Repeat([]ports.CommitResult{{Err: err}}, len(ops))
	} else {
		results = j.options.Mirror.Commit(j.options.Work, ops)(j.options.Work)
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	var again []*change
	for _, c := range batch {
		own := results[:len(c.ops)]
		if results = results[len(own):]; c.repeats && slices.ContainsFunc(own, isUnsettled) {
			again = append(again, c)
			continue
		}
		if c.apply != nil {
			c.apply(own)
		}
		c.ops, c.apply = nil, nil // they refer to payloads
		close(c.done)
	}
	j.waiting = append(again, j.waiting...)
	j.applied()
	return len(again) == 0
}

// isUnsettled reports whether another attempt can have another result.
func isUnsettled(r ports.CommitResult) bool {
	return r.Err != nil && !errors.Is(r.Err, ports.ErrRefused)
}

// stop waits for the last commit. It is called after the term has ended.
func (j *journal) stop() {
	j.mu.Lock()
	j.running = true // so that submit starts no worker
	j.mu.Unlock()
	j.worker.Wait()
}
