package election

import (
	"cmp"
	"time"
)

// Pause is an operator's word whether nodes may be promoted. The latest one counts.
type Pause struct {
	Counter uint64
	// Node is where it was said.
	Node string
	On   bool
}

// later reports whether p was said after other; two said at once are ordered by node.
func (p Pause) later(other Pause) bool {
	return cmp.Or(cmp.Compare(p.Counter, other.Counter), cmp.Compare(p.Node, other.Node)) > 0
}

// setPause pauses promotions, or ends the pause. The others hear of it with each message from now on.
func (m *Machine) setPause(on bool) {
	m.takePause(Pause{Counter: m.pause.Counter + 1, Node: m.cfg.ID, On: on})
}

// takePause takes in a later word on the pause than the known one, and confirms it at once.
func (m *Machine) takePause(p Pause) {
	if !p.later(m.pause) {
		return
	}
	was := m.pause.On
	m.pause = p
	m.do(SavePause{Pause: p})
	m.speakUp()
	switch {
	case p.On && !was:
		m.report(Paused, p.Node, "promotions are paused: if the master goes nobody takes over until 'bootstrap resume'")
	case !p.On && was:
		m.report(Resumed, p.Node, "the pause has ended: who can lead may be promoted again")
		m.turn.from, m.resumedAt = never, m.now
	}
}

// Unconfirmed are the other nodes that have not said that they know the last word on promotions, in the order of their ids; those known
// from the disk alone as well. The age is that since they were heard, or since this node was started.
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
