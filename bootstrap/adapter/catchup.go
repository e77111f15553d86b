package adapter

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/internal/wait"
)

const (
	// catchUpPath is the name in ports.Memory of the deadline of a restore, followed by the workflows that have not caught up.
	catchUpPath = "restore"
	// measuredWithin is the time after which a consumer without a measurement is taken not to measure its backlog.
	measuredWithin = time.Minute
)

// catchUp extends ports.Run.RepeatsUntil for each workflow until it has read what waited in its source at that time.
type catchUp struct {
	mu sync.Mutex
	// ends has when each workflow has caught up, or zero if it has not; guarded by mu.
	ends map[string]time.Time
}

// covers implements worker.Options.CatchingUp.
func (c *catchUp) covers(workflow string, received time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	end, found := c.ends[workflow]
	return found && (end.IsZero() || received.Before(end))
}

func (c *catchUp) set(workflow string, end time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ends[workflow] = end
}

// start is called before the workflows receive.
func (c *catchUp) start(r *run) {
	deadline, lagging := strconv.FormatInt(r.RepeatsUntil.Unix(), 10)+" ", map[string]*lag{}
	if time.Now().Before(r.RepeatsUntil) {
		for _, u := range r.adapter.units() {
			lagging[u.cfg.ID] = &lag{}
		}
	} else if r.memory != nil && strings.HasPrefix(r.memory.Recall(catchUpPath), deadline) {
		for _, id := range strings.Fields(r.memory.Recall(catchUpPath))[1:] {
			lagging[id] = &lag{measuredBy: time.Now().Add(measuredWithin)}
		}
	}
	for id := range lagging {
		c.set(id, time.Time{})
	}
	r.Background.Go(func() {
		for len(lagging) > 0 && wait.Sleep(r.Receiving, time.Second) {
			for id, l := range lagging {
				if time.Now().After(r.RepeatsUntil) && l.isOver(r, id) {
					c.set(id, time.Now())
					delete(lagging, id)
				}
			}
			if text := deadline + strings.Join(slices.Sorted(maps.Keys(lagging)), " "); r.memory != nil && r.memory.Recall(catchUpPath) != text {
				_ = r.memory.Remember(r.Receiving, catchUpPath, text) // it fails when the term ends, and the next master measures again
			}
		}
	})
}

// lag is what a workflow has yet to read.
type lag struct {
	measuredBy time.Time
	// last is the count of received messages at which the first measured backlog has been read; 0 before that measurement.
	last uint64
}

func (l *lag) isOver(r *run, workflow string) bool {
	u := r.adapter.unit(workflow)
	if u == nil {
		return true
	}
	status, consumer := r.adapter.statusOf(u), u.shown.Load().Consumer
	if status.State != StateStarted && status.State != StateEnded || consumer.Unconnected() != nil {
		l.measuredBy = time.Now().Add(measuredWithin)
		return false
	}
	switch backlog, measured := consumer.Backlog(); {
	case !measured:
		return time.Now().After(l.measuredBy)
	case backlog.Messages == 0:
		return true
	case !backlog.Oldest.IsZero():
		return backlog.Oldest.After(r.RepeatsUntil)
	case l.last == 0:
		l.last = status.Received + uint64(backlog.Messages)
	}
	return status.Received >= l.last
}
