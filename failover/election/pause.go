package election

import (
	"cmp"
	"time"
)

// Pause is an operator's command to pause or resume promotions. The latest command wins.
type Pause struct {
	Counter uint64
	// Node is the node on which the command was given.
	Node string
	On   bool
}

// later reports whether p is newer than other. Concurrent commands are ordered by node id.
func (p Pause) later(other Pause) bool {
	return cmp.Or(cmp.Compare(p.Counter, other.Counter), cmp.Compare(p.Node, other.Node)) > 0
}

// setPause pauses or resumes promotions. Every later message carries the command to the peers.
func (m *Machine) setPause(on bool) {
	m.takePause(Pause{Counter: m.pause.Counter + 1, Node: m.cfg.ID, On: on})
}

// takePause applies p if it is newer than the current pause state, and announces it at once.
func (m *Machine) takePause(p Pause) {
	if !p.later(m.pause) {
		return
	}
	was := m.pause.On
	m.pause = p
	m.do(SavePause{Pause: p})
	m.sendSoon()
	switch {
	case p.On && !was:
		m.report(Paused, p.Node, "promotions are paused: if the master fails no node takes over until 'bootstrap resume'")
	case !p.On && was:
		m.report(Resumed, p.Node, "the pause has ended: nodes can be promoted again")
		m.turn.from, m.resumedAt = never, m.now
	}
}

// Unconfirmed returns the peers that have not confirmed the latest pause or resume, sorted by id, including peers known only from disk. Age
// is the time since a peer's last message or, if there was none, since this node started.
func (m *Machine) Unconfirmed(now time.Duration) []Hearing {
	var missing []Hearing
	if m.pause == (Pause{}) {
		return missing
	}
	for _, id := range m.known {
		switch p := m.peers.find(id); {
		case p == nil:
			missing = append(missing, Hearing{NodeID: id, Age: now - m.cfg.Start})
		case m.pause.later(p.about.Pause):
			missing = append(missing, Hearing{NodeID: id, Age: now - p.at})
		}
	}
	return missing
}
