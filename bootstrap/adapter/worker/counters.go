package worker

import (
	"context"
	"errors"
	"sync"

	"github.com/understudy-ha/understudy/bootstrap/adapter/counters"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/cluster/reunion"
)

// Counters commits the changes of a counters.Book to the mirror of its term. It is safe for concurrent use.
type Counters struct {
	term *Term

	mu   sync.Mutex
	book *counters.Book // guarded by mu
	// raised is closed and replaced whenever a counter may have stopped waiting. Guarded by mu.
	raised chan struct{}
	// writing has a lock for each counter, so that one write covers the changes that have waited for it. Guarded by mu.
	writing map[string]chan struct{}
}

func newCounters(t *Term) *Counters {
	return &Counters{term: t, book: counters.New(t.name), raised: make(chan struct{}), writing: map[string]chan struct{}{}}
}

// Use gives a function the book. The function must not block, and must neither take numbers nor raise a counter.
func (c *Counters) Use(use func(*counters.Book)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	use(c.book)
}

// Raise is counters.Book.Raise. It returns when the standbys have the change.
func (c *Counters) Raise(ctx context.Context, name string, next uint64) error {
	c.mu.Lock()
	ticket, err := c.book.Raise(name, next)
	c.wakeLocked() // a message that continues commits the change too
	c.mu.Unlock()
	if err != nil {
		return err
	}
	return c.save(ctx, name, ticket)
}

// Settle is counters.Book.Settle. The messages that waited continue.
func (c *Counters) Settle(evidence reunion.Evidence) (doubt string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wakeLocked()
	return c.book.Settle(evidence)
}

func (c *Counters) wakeLocked() {
	close(c.raised)
	c.raised = make(chan struct{})
}

// take returns the first of count numbers when the standbys have the counter. If the counter waits, it returns counters.ErrWaits, and a
// channel that is closed when it is worth trying again.
func (c *Counters) take(ctx context.Context, name string, count uint64) (first uint64, raised <-chan struct{}, err error) {
	c.mu.Lock()
	first, ticket, err := c.book.Take(name, count)
	raised = c.raised
	c.mu.Unlock()
	if err == nil {
		err = c.save(ctx, name, ticket)
	}
	return first, raised, err
}

func (c *Counters) save(ctx context.Context, name string, ticket counters.Ticket) error {
	lock := c.lockOf(name)
	select {
	case lock <- struct{}{}:
		defer func() { <-lock }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	var write counters.Write
	var needed bool
	c.Use(func(b *counters.Book) { write, needed = b.Unsaved(ticket) })
	if !needed {
		return nil
	}
	if err := c.commit(ctx, write); err != nil {
		return err
	}
	c.Use(func(b *counters.Book) { b.Saved(write) })
	return nil
}

func (c *Counters) lockOf(name string) chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.writing[name] == nil {
		c.writing[name] = make(chan struct{}, 1)
	}
	return c.writing[name]
}

// commit releases the old memos only after the mirror has accepted the new one: a full mirror refuses a memo, and accepts a release.
func (c *Counters) commit(ctx context.Context, write counters.Write) error {
	writer := c.term.Writer(c.term.Log)
	result, err := writer.Write(ctx, ports.NewMemo(write.ID, string(write.Payload)))
	switch {
	case err != nil:
		return err
	case result.Done:
		return errors.New("the mirror has not recorded the counter, because it takes " + write.ID + " for a finished message")
	}
	ops := []cluster.Op{ports.Stepped(write.ID, "confirmed", write.Confirmation)}
	for _, id := range write.Replaces {
		ops = append(ops, ports.Change(cluster.OpReleased, id))
	}
	return writer.Send(c.term.Work, ops...) //nolint:contextcheck // nothing waits for it; if it is lost, the next term releases them
}
