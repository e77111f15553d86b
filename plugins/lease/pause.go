package lease

// Pause says whether promotions are paused in the whole cluster.
type Pause struct {
	On bool `json:"on"`
	// Node is where the pause was begun or ended.
	Node string `json:"node"`
}

// SetPause begins or ends a pause. The key has the change when Pausing returns false. No claim succeeds against a pause after that, because a
// claim names the revision that its node has seen.
func (m *Machine) SetPause(on bool) { m.pendingPause = &Pause{On: on, Node: m.node} }

// CancelPause withdraws the change of SetPause, if it has not been written yet.
func (m *Machine) CancelPause() { m.pendingPause = nil }

// Pausing reports whether the change of SetPause still has to be written.
func (m *Machine) Pausing() bool { return m.pendingPause != nil }

// Pause is the pause in the key.
func (m *Machine) Pause() Pause { return m.key.record.Pause }
