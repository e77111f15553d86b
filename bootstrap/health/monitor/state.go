package monitor

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/bootstrap/health/notify"
	"github.com/understudy-ha/understudy/internal/durable"
)

// state is what must survive takeovers and restarts. Copies are merged, so their order does not matter. They travel in three ways: in the
// exchanges, in the mirror, which also works without a key file, and in a file of each node.
//
// It is empty unless the node has channels or a workflow has an expectation, and an empty state is not stored.
type state struct {
	Ledger   notify.Ledger             `json:"ledger,omitzero"`
	Arrivals map[string]health.Arrival `json:"arrivals,omitempty"`
}

const (
	stateFileName = "health.json"
	emptyState    = "{}"
)

func (m *Monitor) stateLocked() state { return state{Ledger: m.notifier.Ledger, Arrivals: m.arrivals} }

func (m *Monitor) mergeLocked(other state) {
	m.notifier.Ledger.Merge(other.Ledger, time.Now())
	limits := m.node.Limits()
	for workflow, arrival := range other.Arrivals {
		if limits[workflow].Expect != nil {
			m.arrivals[workflow] = m.arrivals[workflow].Merge(arrival)
		}
	}
}

// recordArrivalsLocked notes the newest message of each workflow with an expectation. The record begins when a node first runs the workflow.
func (m *Monitor) recordArrivalsLocked(now time.Time) {
	limits := m.node.Limits()
	maps.DeleteFunc(m.arrivals, func(workflow string, _ health.Arrival) bool { return limits[workflow].Expect == nil })
	for workflow, last := range m.node.Arrivals() {
		runs := slices.ContainsFunc(m.own.Workflows, func(w health.Workflow) bool { return w.ID == workflow })
		if limits[workflow].Expect != nil && (runs || !last.IsZero()) {
			m.arrivals[workflow] = m.arrivals[workflow].Merge(health.Arrival{Since: now.Round(0), Last: last})
		}
	}
}

func (m *Monitor) encodedState() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	data, err := json.Marshal(m.stateLocked())
	if err != nil { // only a time beyond the year 9999 fails
		return emptyState
	}
	return string(data)
}

func (m *Monitor) statePath() string { return filepath.Join(m.options.DataDir, stateFileName) }

// load merges the node's file.
func (m *Monitor) load() {
	var stored state
	data, err := os.ReadFile(m.statePath())
	if err == nil {
		err = json.Unmarshal(data, &stored)
	}
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			m.options.Log.Warn("the stored incidents cannot be read; open ones may be notified again", "file", m.statePath(), "error", err)
		}
		return
	}
	if info, err := os.Stat(m.statePath()); err != nil || time.Since(info.ModTime()) > notify.Retention {
		stored.Ledger = notify.Ledger{}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mergeLocked(stored)
}

// stateFile is what has been written to the node's file.
type stateFile struct {
	text    string
	written time.Time
	failing bool
}

// store writes the state if it has changed, and hourly, because load judges its age by the file's. It reports whether the state had changed.
func (m *Monitor) store(file *stateFile) bool {
	text := m.encodedState()
	if text == file.text && time.Since(file.written) < time.Hour {
		return false
	}
	var err error
	if text != emptyState {
		err = durable.WriteFile(m.statePath(), []byte(text))
	} else if err = os.Remove(m.statePath()); errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	switch {
	case err == nil:
		*file = stateFile{text: text, written: time.Now()}
	case !file.failing:
		file.failing = true
		m.options.Log.Warn("incidents and arrival times cannot be stored; a restart of all nodes would lose them", "error", err)
	}
	return text != emptyState
}

// mirror merges the mirror's copy of the state, and updates it. Only the master has access to it.
func (m *Monitor) mirror(ctx context.Context) {
	mirrored, ok := m.node.Recall()
	if !ok {
		return
	}
	var theirs state
	if json.Unmarshal([]byte(mirrored), &theirs) == nil {
		m.mu.Lock()
		m.mergeLocked(theirs)
		m.mu.Unlock()
	}
	if text := m.encodedState(); text != mirrored && (text != emptyState || mirrored != "") {
		_ = m.node.Remember(ctx, text) // the engine logs a failure, and the next call repeats the write
	}
}
