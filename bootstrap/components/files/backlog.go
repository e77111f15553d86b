package files

import (
	"context"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// Gauge measures what waits in a folder. It lists the folder itself, because a consumer does not while its workflow is stuck, and only on
// request. It is safe for concurrent use.
type Gauge struct {
	// list calls visit with each file that waits. modTime is called only for new files.
	list func(ctx context.Context, visit func(name string, modTime func() time.Time)) error
	// every is the least time between two listings.
	every time.Duration

	ctx       context.Context // it ends with Close
	stop      context.CancelFunc
	measuring sync.WaitGroup

	// arrived and listed belong to the measurement in progress: when each file arrived, and when the folder was last listed.
	arrived map[string]time.Time
	listed  time.Time

	mu      sync.Mutex
	latest  component.Backlog // guarded by mu
	valid   bool              // guarded by mu
	running bool              // guarded by mu
	next    time.Time         // guarded by mu
}

// NewGauge returns a gauge that calls list at most once in every, and less often if that takes long.
func NewGauge(ctx context.Context, every time.Duration, list func(context.Context, func(string, func() time.Time)) error) *Gauge {
	g := &Gauge{list: list, every: max(every, time.Second)}
	g.ctx, g.stop = context.WithCancel(context.WithoutCancel(ctx))
	return g
}

// Backlog returns the latest measurement, and starts the next one if it is due.
func (g *Gauge) Backlog() (component.Backlog, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.running && !time.Now().Before(g.next) && g.ctx.Err() == nil {
		g.running = true
		g.measuring.Go(g.measure)
	}
	return g.latest, g.valid
}

func (g *Gauge) measure() {
	began, arrived := time.Now(), map[string]time.Time{}
	var backlog component.Backlog
	err := g.list(g.ctx, func(name string, modTime func() time.Time) {
		at, known := g.arrived[name]
		if !known { // senders may preserve old times, but the file was not there at the last listing
			if at = modTime(); at.Before(g.listed) {
				at = g.listed
			} else if at.After(began) || at.IsZero() {
				at = began
			}
		}
		if arrived[name] = at; backlog.Oldest.IsZero() || at.Before(backlog.Oldest) {
			backlog.Oldest = at
		}
	})
	if backlog.Messages = int64(len(arrived)); err == nil {
		g.arrived, g.listed = arrived, began
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.latest, g.valid, g.running = backlog, err == nil, false
	g.next = time.Now().Add(max(g.every, 20*time.Since(began)))
}

// Close waits for a measurement in progress.
func (g *Gauge) Close() {
	g.mu.Lock()
	g.stop()
	g.mu.Unlock()
	g.measuring.Wait()
}
