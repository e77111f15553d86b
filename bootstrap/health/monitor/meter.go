package monitor

import (
	"maps"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/health"
)

// rateWindow is the time over which rates are averaged.
const rateWindow = time.Minute

// meters derive rates and durations from the counters of workflows, which are keyed by id.
type meters map[string]*meter

// meter has the history of one workflow on this node.
type meter struct {
	began time.Time
	// moved is the last time at which a message had finished or none waited. empty is the last time at which none waited, or zero.
	moved, empty time.Time
	finished     uint64
	// history has a sample for each interval of health.FailureWindow, the oldest first.
	history []sample
}

type sample struct {
	at       time.Time
	diverted uint64
	steps    []health.Step
}

// measure completes the workflows, and forgets those that the node no longer runs.
func (m meters) measure(workflows []health.Workflow, now time.Time) []health.Workflow {
	running := map[string]bool{}
	for i := range workflows {
		w := &workflows[i]
		running[w.ID] = true
		if m[w.ID] == nil || m[w.ID].restarted(w) {
			m[w.ID] = &meter{began: now, moved: now}
		}
		m[w.ID].measure(w, now)
	}
	maps.DeleteFunc(m, func(id string, _ *meter) bool { return !running[id] })
	return workflows
}

// restarted reports whether the counters have begun again, as they do in each term.
func (m *meter) restarted(w *health.Workflow) bool {
	return w.Finished < m.finished || w.DivertedTotal < m.history[len(m.history)-1].diverted
}

func (m *meter) measure(w *health.Workflow, now time.Time) {
	idle := w.InFlight == 0 && (w.Backlog == nil || *w.Backlog == 0)
	if idle || w.Finished != m.finished || w.State != health.Running {
		m.moved, m.finished = now, w.Finished
	}
	w.Observed, w.Stalled = now.Sub(m.began), now.Sub(m.moved)
	// A copied file can be older than its arrival, and a retried message has its first time of arrival. Before the consumer's first
	// measurement an idle workflow proves nothing.
	if idle && w.Observed >= rateWindow || idle && w.Backlog != nil {
		m.empty = now
	}
	if !m.empty.IsZero() {
		w.Oldest = min(w.Oldest, now.Sub(m.empty))
	}

	if len(m.history) == 0 {
		m.history = []sample{{at: now, steps: slices.Clone(w.Steps)}} // failures before the first sample count too
	} else if now.Sub(m.history[len(m.history)-1].at) >= interval/2 {
		m.history = append(m.history, sample{at: now, diverted: w.DivertedTotal, steps: slices.Clone(w.Steps)})
	}
	m.history = m.history[m.before(now, health.FailureWindow):]
	w.Diverted = int64(w.DivertedTotal - m.history[0].diverted)

	base := m.history[m.before(now, rateWindow)]
	seconds := max(now.Sub(base.at), time.Second).Seconds()
	for i := range w.Steps {
		s := &w.Steps[i]
		if k := slices.IndexFunc(base.steps, func(old health.Step) bool { return old.ID == s.ID }); k >= 0 {
			s.PerSecond = float64(s.Done-min(s.Done, base.steps[k].Done)) / seconds
			s.ErrorsPerSecond = float64(s.Errors-min(s.Errors, base.steps[k].Errors)) / seconds
		}
	}
}

// before returns the index of the newest sample that is at least as old as window, or 0 if there is none.
func (m *meter) before(now time.Time, window time.Duration) int {
	i := 0
	for i+1 < len(m.history) && now.Sub(m.history[i+1].at) >= window {
		i++
	}
	return i
}
