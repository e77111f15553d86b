package monitor

import (
	"maps"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/bootstrap/health/stall"
)

const (
	// recordStep is by how much a stall grows before its record is renewed, so that the state is not stored with each verdict.
	recordStep = 10 * time.Second
	// longestCredit bounds the time between a record and its use that counts as part of the stall. A cluster that was shut down for
	// the night has not stalled for a night.
	longestCredit = 3 * recordStep
)

// stallRecords pass the stalls of workflows, by their ids, to the next master. A record whose stall has ended is kept, so that an older
// copy cannot bring the stall back.
type stallRecords map[string]stallRecord

// stallRecord is the master's clock at some time.
type stallRecord struct {
	Clock stall.Clock `json:"clock"`
	At    time.Time   `json:"at"`
}

// merge keeps the newer record of each workflow of the adapter file.
func (r stallRecords) merge(other stallRecords, limits map[string]health.Limits) {
	for id, theirs := range other {
		if _, exists := limits[id]; exists && theirs.At.After(r[id].At) {
			r[id] = theirs
		}
	}
}

// resume returns the clock with which a new master begins.
func (r stallRecords) resume(id string, now time.Time) stall.Clock {
	record := r[id]
	return record.Clock.Resume(min(max(now.Sub(record.At), 0), longestCredit))
}

// update records the clocks of the master that have changed enough.
func (r stallRecords) update(current meters, limits map[string]health.Limits, now time.Time) {
	maps.DeleteFunc(r, func(id string, _ stallRecord) bool {
		_, exists := limits[id]
		return !exists
	})
	for id, m := range current {
		old, clock, limit := r[id], m.clock, limits[id].StalledAfter
		if clock.Stalled < recordStep && !clock.Alarm(limit) {
			clock = stall.Clock{}
		}
		unchanged := clock.IsZero() == old.Clock.IsZero() && clock.Alarm(limit) == old.Clock.Alarm(limit)
		if unchanged && (clock.Stalled-old.Clock.Stalled).Abs() < recordStep {
			continue
		}
		at := now.Round(0)
		if !at.After(old.At) { // the clock of the previous master was ahead
			at = old.At.Add(time.Millisecond)
		}
		r[id] = stallRecord{Clock: clock, At: at}
	}
}

// measureLocked measures the workflows of this node. Only the master inherits and records stalls: on other nodes, a workflow with
// nodes: all does not move.
func (m *Monitor) measureLocked(now time.Time) {
	limits, leads := m.node.Limits(), m.own.View.Master == m.own.Node
	inherited := func(id string) stall.Clock {
		if !leads {
			return stall.Clock{}
		}
		return m.stalls.resume(id, now)
	}
	if leads && !m.sampledAsMaster {
		// The last sample may have combined a status from before the promotion with workflows that started after it. Their meters have
		// inherited nothing, so they begin again.
		maps.DeleteFunc(m.meters, func(_ string, w *meter) bool { return w.began.Equal(m.sampled) })
	}
	m.sampledAsMaster = leads
	m.sampled, m.own.Workflows = now, m.node.Workflows()
	for i := range m.own.Workflows {
		m.own.Workflows[i].Refused = m.options.Problems.Senders.Refused(m.own.Workflows[i].ID)
		m.own.Workflows[i].TurnedAway = m.options.Problems.Requests.TurnedAway(m.own.Workflows[i].ID)
	}
	m.own.TurnedAway = m.options.Problems.Requests.TurnedAway("")
	m.meters.measure(m.own.Workflows, limits, inherited, now)
	m.changes.record(m.own.Workflows, now)
	if leads {
		m.stalls.update(m.meters, limits, now)
	}
}
