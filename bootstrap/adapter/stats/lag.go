package stats

import (
	"sync"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// Lag keeps the lag of a consumer with a position through the restarts of its workflow. A consumer measures it only from its Open, and an
// outage causes restarts. It is safe for concurrent use.
type Lag struct {
	mu sync.Mutex // guards the rest
	// caughtUp is the latest Position.CaughtUp. due is since when a complete poll has been due, or zero.
	caughtUp, due time.Time
}

// Continue records what the consumer reports now, and returns it with what the earlier consumers have reported.
func (l *Lag) Continue(p component.Position, now time.Time) component.Position {
	l.mu.Lock()
	defer l.mu.Unlock()
	if p.CaughtUp.After(l.caughtUp) {
		l.caughtUp, l.due = p.CaughtUp, time.Time{}
	}
	isOutdated := !p.CaughtUp.IsZero() && p.CaughtUp.Before(l.caughtUp) // a concurrent call has recorded a later poll
	if l.due.IsZero() && p.Lag > 0 && !isOutdated {
		l.due = now.Add(-p.Lag)
	}
	p.CaughtUp = l.caughtUp
	if !l.due.IsZero() {
		p.Lag = max(p.Lag, now.Sub(l.due))
	}
	return p
}
