package lease

// Pause records whether promotions are paused in the whole cluster.
type Pause struct {
	On bool `json:"on"`
	// Node is the node on which promotions were paused or resumed.
	Node string `json:"node"`
}

// SetPause pauses or resumes promotions. The change is in the key once Pausing returns false. No claim can succeed against a stored pause,
// because a claim is a compare-and-swap on the revision that the claimant has seen.
func (m *Machine) SetPause(on bool) { m.pendingPause = &Pause{On: on, Node: m.node} }

// CancelPause withdraws the change of SetPause, if it has not been written yet.
func (m *Machine) CancelPause() { m.pendingPause = nil }

// Pausing reports whether the change of SetPause still has to be written.
func (m *Machine) Pausing() bool { return m.pendingPause != nil }

// Pause is the pause in the key.
func (m *Machine) Pause() Pause { return m.key.record.Pause }
