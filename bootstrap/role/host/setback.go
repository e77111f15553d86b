package host

import (
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/internal/wait"
)

// After its first failure a node does not preempt another master for firstYield. Each further failure doubles that time, up to
// longestYield. A term in which the workload ran for stableRun resets the count.
const (
	firstYield   = time.Minute
	longestYield = time.Hour
	stableRun    = 10 * time.Minute
)

// setbacks tracks the consecutive terms that ended because this node's workload or health check failed. With failover.preempt each new
// attempt would drain a healthy master, so attempts back off while another node leads. Without a master, or without preemption, only the
// cooldown applies. Without a master a passing health check also lifts the cooldown; otherwise a brief failure on all nodes would leave the
// cluster without a master.
type setbacks struct {
	inARow int
	reason string
	// last is the reason of the latest failure, and at its time. last is cleared when a later term runs the workload and ends without a
	// failure.
	last string
	at   time.Duration
	// The node does not stand for election before until. While another node leads, it does not stand before yields either.
	until, yields time.Duration
	// rechecked is set if until applies only while another node leads, like yields.
	rechecked bool
}

// noteEnd records the end of a term in which the workload ran for the duration ran. After a failure it keeps this node from standing for
// election for a while.
func (e *election) noteEnd(ran time.Duration, d departure, preempt bool) {
	now := e.clock()
	var s setbacks
	e.set(func(h *health) {
		h.setbacks.note(now, ran, d, preempt)
		s = h.setbacks
	})
	if !d.setback {
		return
	}
	var pauses []any
	if d.cooldown > 0 {
		pauses = append(pauses, "stands_again_in", d.cooldown.String())
	}
	if s.yields > now {
		pauses = append(pauses, "while_another_leads", (max(s.until, s.yields) - now).String())
	}
	e.log.Error("this node gives the role up: "+d.reason, pauses...)
}

// note records the end of a term.
func (s *setbacks) note(now, ran time.Duration, d departure, preempt bool) {
	if ran >= stableRun {
		s.inARow = 0
	}
	if !d.setback {
		if ran > 0 {
			s.last = ""
		}
		return
	}
	s.reason, s.until, s.rechecked = d.reason, now+d.cooldown, d.rechecked
	s.last, s.at = d.reason, now
	if !preempt {
		return
	}
	s.yields = now + wait.Doubled(firstYield, longestYield, s.inARow)
	s.inARow++
}

// forgive resets the backoff after a change of configuration. A running cooldown continues.
func (s *setbacks) forgive() { s.inARow, s.yields = 0, 0 }

// obstacle returns why this node may not stand for election now, or "" if it may. led is set if another node leads. The result applies only
// if the health check passes.
func (s *setbacks) obstacle(now time.Duration, led bool) string {
	switch {
	case now < s.until && !s.rechecked:
		return fmt.Sprintf("it gave the role up: %s; it stands for election again in %s", s.reason, (s.until - now).Round(time.Second))
	case now < max(s.until, s.yields) && led:
		return fmt.Sprintf("it gave the role up: %s; it stands for election again in %s, or when no node leads", s.reason, (max(s.until, s.yields) - now).Round(time.Second))
	}
	return ""
}
