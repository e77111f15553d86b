package monitor

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/bootstrap/health/notify"
	"github.com/understudy-ha/understudy/bootstrap/replicated"
	"github.com/understudy-ha/understudy/internal/retention"
)

// state is what must survive takeovers and restarts. Copies are merged, so their order does not matter. They travel in three ways: in the
// exchanges, in the mirror, which also works without a key file, and in a file of each node.
//
// It is empty unless the node has destinations, or a workflow has an expectation, has stalled or takes requests, and an empty state is not stored.
type state struct {
	Ledger   notify.Ledger             `json:"ledger,omitzero"`
	Arrivals map[string]health.Arrival `json:"arrivals,omitempty"`
	Stalls   stallRecords              `json:"stalls,omitempty"`
	Senders  health.KnownSenders       `json:"senders,omitempty"`

	Deliveries map[string]health.Deliveries `json:"deliveries,omitempty"`
	Requests   health.RequestRecords        `json:"requests,omitzero"`
}

const (
	stateFileName = "health.json"
	emptyState    = "{}"
)

func (m *Monitor) stateLocked() state {
	now := retention.Now(notify.Retention)
	return state{
		Ledger: m.notifier.Ledger, Arrivals: m.arrivals, Stalls: m.stalls, Senders: m.options.Problems.Senders.Known(now),
		Deliveries: m.deliveries, Requests: m.options.Problems.Requests.Records(now),
	}
}

func (m *Monitor) mergeLocked(other state) {
	m.notifier.Ledger.Merge(other.Ledger, retention.Now(notify.Retention))
	limits := m.node.Limits()
	m.options.Problems.Senders.Merge(other.Senders)
	m.options.Problems.Requests.Merge(other.Requests)
	m.stalls.merge(other.Stalls, limits)
	for workflow, deliveries := range other.Deliveries {
		if limits[workflow].WatchesDeliveries() {
			m.deliveries[workflow] = m.deliveries[workflow].Merge(deliveries)
		}
	}
	for workflow, arrival := range other.Arrivals {
		if limits[workflow].Expect != nil {
			m.arrivals[workflow] = m.arrivals[workflow].Merge(arrival)
		}
	}
}

// recordArrivalsLocked notes the traffic of each workflow with an expectation. The record begins when a node first runs the workflow.
func (m *Monitor) recordArrivalsLocked(now time.Time) {
	limits := m.node.Limits()
	maps.DeleteFunc(m.arrivals, func(workflow string, _ health.Arrival) bool { return limits[workflow].Expect == nil })
	maps.DeleteFunc(m.deliveries, func(workflow string, _ health.Deliveries) bool { return !limits[workflow].WatchesDeliveries() })
	for workflow, last := range m.node.Traffic() {
		_, runs := m.meters[workflow]
		if limits[workflow].Expect == nil || !runs && last.Arrived.IsZero() {
			continue
		}
		m.arrivals[workflow] = m.arrivals[workflow].Merge(health.Arrival{Since: now.Round(0), Last: last.Arrived})
		if limits[workflow].WatchesDeliveries() {
			m.deliveries[workflow] = m.deliveries[workflow].Merge(health.Deliveries{Since: now.Round(0), Last: last.Delivered, Undelivered: last.Undelivered})
		}
	}
}

func (m *Monitor) encodedState() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	data, err := json.Marshal(m.stateLocked())
	if err != nil || string(data) == emptyState { // only a time beyond the year 9999 fails
		return ""
	}
	return string(data)
}

// load merges the node's file.
func (m *Monitor) load() {
	m.stored = replicated.Value{
		File: filepath.Join(m.options.DataDir, stateFileName), Memo: m.node, Set: m.options.Values, Encode: m.encodedState, Merge: m.mergeCopy,
		Report: m.reportUnstored,
	}
	if err := m.stored.LoadFile(); err != nil {
		m.options.Log.Warn("the stored incidents cannot be read; open ones may be notified again", "error", err)
	}
}

func (m *Monitor) mergeCopy(text string, from replicated.Source) error {
	var other state
	if err := json.Unmarshal([]byte(text), &other); err != nil {
		return err
	}
	if from == replicated.FromFile { // the other nodes may have forgotten the end of its incidents
		if info, err := os.Stat(m.stored.File); err != nil || retention.Expired(info.ModTime(), notify.Retention) {
			other.Ledger = notify.Ledger{}
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mergeLocked(other)
	return nil
}

// store writes the file at once, and keeps its time recent. Follow reports failures.
func (m *Monitor) store() {
	_ = m.stored.SaveFile()
	if info, err := os.Stat(m.stored.File); err == nil && time.Since(info.ModTime()).Abs() > time.Hour {
		_ = os.Chtimes(m.stored.File, time.Time{}, time.Now())
	}
}

func (m *Monitor) reportUnstored(err error) {
	m.options.Log.Warn("incidents and arrival times cannot be stored; a restart of all nodes would lose them", "error", err)
}
