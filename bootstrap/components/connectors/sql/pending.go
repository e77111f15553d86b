package sql

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"
)

const (
	// stuckAfter is how long a row must have been unfinished before the pending rows are counted. A healthy workflow causes no count.
	stuckAfter = 10 * time.Second
	// countEvery is the time between two counts, and countTimeout how long one may take.
	countEvery   = 15 * time.Second
	countTimeout = 2 * time.Second
	// maxCounted is the number of rows at which a count stops.
	maxCounted = 100_000
)

// pendingCount counts the rows that match where, in the background. The consumer does not poll while its workflow is stuck, so it would
// otherwise know only the rows that it has read. It is safe for concurrent use.
type pendingCount struct {
	counting sync.WaitGroup

	mu sync.Mutex // guards the rest
	// rows is the latest result, or 0.
	rows int64
	next time.Time
	// cancel is set during a count.
	cancel context.CancelFunc
	closed bool
}

// get returns the latest result, and starts the next count if it is due. count returns 0 after an error.
func (c *pendingCount) get(stuck bool, count func(context.Context) int64) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !stuck || c.closed {
		c.rows = 0
	} else if c.cancel == nil && !time.Now().Before(c.next) {
		ctx, cancel := context.WithCancel(context.Background())
		c.cancel = cancel
		c.counting.Go(func() {
			defer cancel()
			rows := count(ctx)
			c.mu.Lock()
			defer c.mu.Unlock()
			c.rows, c.next, c.cancel = rows, time.Now().Add(countEvery), nil
		})
	}
	return c.rows
}

func (c *pendingCount) close() {
	c.mu.Lock()
	c.closed = true
	if c.cancel != nil {
		c.cancel()
	}
	c.mu.Unlock()
	c.counting.Wait()
}

// Pending implements ports.PendingCounter.
func (c *Consumer) Pending() (rows int64, exact bool) {
	p := c.poller()
	if p == nil {
		return 0, false
	}
	rows = p.pending.get(p.hasRowSince(time.Now().Add(-stuckAfter)), p.countPending)
	return rows, rows > 0 && rows < maxCounted
}

// hasRowSince reports whether a row that was read before a time is still not marked.
func (p *poller) hasRowSince(t time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, state := range p.rows {
		if state.firstRead.Before(t) {
			return true
		}
	}
	return false
}

func (p *poller) countPending(ctx context.Context) (rows int64) {
	text := fmt.Sprintf("select count(*) from (select 1 as one from %s where %s limit %d) pending", p.config.table, p.config.where, maxCounted)
	_ = p.use(ctx, func(l *link) error { // use records an outage, and any other error only leaves the number unknown
		ctx, cancel := context.WithTimeout(ctx, countTimeout)
		defer cancel()
		if found, err := l.query(ctx, text); err == nil && len(found) == 1 {
			rows, _ = strconv.ParseInt(found[0][0], 10, 64)
		}
		return nil
	})
	return rows
}
