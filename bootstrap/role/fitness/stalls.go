package fitness

import (
	"slices"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/health"
)

const (
	// stalledAfter is short because a stall only causes probes.
	stalledAfter = 3 * time.Second
	// errorMemory is how long an error counts as waiting work. A workflow that fails each message at once has none in flight.
	errorMemory = 30 * time.Second
)

// Stalls detects the workflows that have work and produce nothing. The zero value is ready for use.
type Stalls struct{ byID map[string]progress }

type progress struct {
	produced, errors uint64
	// at is when the workflow last produced a message or had nothing to do.
	at, failingUntil time.Duration
}

// Observe takes the current measurements, and returns View.Stalled and View.Failing.
func (s *Stalls) Observe(now time.Duration, workflows []health.Workflow) (stalled, failing []string) {
	before := s.byID
	s.byID = make(map[string]progress, len(workflows))
	for i := range workflows {
		w := &workflows[i]
		last, known := before[w.ID]
		p := progress{at: last.at, failingUntil: last.failingUntil}
		for _, step := range w.Steps {
			p.produced, p.errors = step.Done, p.errors+step.Errors // the last step is the producer
		}
		if p.errors > last.errors {
			p.failingUntil = now + errorMemory
		}
		down := w.State != health.Running || slices.ContainsFunc(w.Steps, func(step health.Step) bool { return step.Disconnected > 0 })
		waits := w.InFlight > w.Load.Planned || now < p.failingUntil || down
		if !known || !waits || w.State == health.Stopped || p.produced != last.produced {
			p.at, p.failingUntil = now, 0
		}
		if s.byID[w.ID] = p; now-p.at >= stalledAfter {
			stalled = append(stalled, w.ID)
			if down || p.failingUntil != 0 {
				failing = append(failing, w.ID)
			}
		}
	}
	return stalled, failing
}
