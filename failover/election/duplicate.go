package election

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// identity is by what the others know this node: its id and the number of its life, the boot number. Two processes may use one id, by
// mistake or after a copy of the data folder. Of two lives of one id the others hear only the one of the greater boot number, so the node with
// the smaller one speaks in vain until it takes a greater one.
type identity struct {
	// boot is this life's number, since the time when it was taken.
	boot  uint64
	since time.Duration
	// later is the greatest number of another life that was heard, if it is greater than boot; laterAt is when that life was heard last.
	later   uint64
	laterAt time.Duration
	// replaced is the number before the last event, if that has taken another one; 0 if not.
	replaced uint64
	// outdated are the nodes that have to be told that a later life of them is known.
	outdated []outdatedLife
}

// receiveFromOwnID handles messages with this node's own id: an echo, a late message of its last life, or another running process with the
// same id. Of two processes with one id the one that was started later stays.
func (m *Machine) receiveFromOwnID(at time.Duration, boot uint64) {
	switch {
	case boot == m.self.boot:
		return
	case boot < m.self.boot:
		if m.now-m.self.since <= 2*m.cfg.Delay {
			m.report(OldBoot, m.cfg.ID, "a message of this node's last life was dropped")
			return
		}
	default:
		m.self.later, m.self.laterAt = max(m.self.later, boot), max(m.self.laterAt, at)
		if m.role.is(Master) {
			m.becomeStandby("another node uses the id " + m.cfg.ID)
		}
	}
	m.report(DuplicateID, m.cfg.ID, "another running node uses the same id; give each node its own node.id, or delete data/node-id on one")
}

// outdatedLife is a node that speaks with a smaller boot number than it had. If it has lost its disk and its clock is behind, nothing there
// tells it that it had a greater one.
type outdatedLife struct {
	id    string
	boot  uint64
	at    time.Duration
	until time.Duration // until then this node announces that it knows a later life
}

// unheardMost bounds how many are told at a time; the next ones have their turn when these are heard.
const unheardMost = 4

// noteOutdated drops a message of an earlier life of a node, and notes that its sender has to be told. The sender may be in the same
// situation with this node, so its own list of such lives is read all the same.
func (m *Machine) noteOutdated(at time.Duration, msg *Message, boot uint64) {
	life := outdatedLife{id: msg.From, boot: boot, at: m.cfg.Start, until: m.now + 2*m.cfg.Delay}
	if p := m.peer(msg.From); p != nil {
		life.at = max(life.at, p.at)
	}
	m.noteLaterLives(at, msg.About.Unheard)
	m.self.outdated = slices.DeleteFunc(m.self.outdated, func(other outdatedLife) bool { return other.id == life.id || m.now >= other.until })
	if len(m.self.outdated) < unheardMost {
		m.self.outdated = append(m.self.outdated, life)
	}
}

// outdatedToTell returns the lives that have to hear that a later one of their id is known.
func (m *Machine) outdatedToTell() (all []Unheard) {
	for _, life := range m.self.outdated {
		if m.now < life.until {
			all = append(all, Unheard{ID: life.id, Boot: life.boot, Age: m.now - life.at})
		}
	}
	return all
}

// noteLaterLives is how a node learns of a later life of its id that it cannot hear: another process on a network without multicast, or
// itself before its disk was lost and its clock set back.
func (m *Machine) noteLaterLives(at time.Duration, unheard []Unheard) {
	for _, u := range unheard {
		if u.ID != m.cfg.ID || u.Boot <= m.self.boot {
			continue
		}
		news := u.Boot > m.self.later
		m.self.later, m.self.laterAt = max(m.self.later, u.Boot), max(m.self.laterAt, at-max(u.Age, 0))
		if m.role.is(Master) {
			m.becomeStandby("the others do not hear this node: they know a later start of " + m.cfg.ID)
		}
		if news {
			m.report(DuplicateID, m.cfg.ID, "the others do not hear this node: they know a later start of its id. Either another node uses "+
				"that too, or data.dir was lost and the clock is behind; then it is heard again soon")
		}
	}
}

// isUnheard reports whether the others drop what this node says, because they know a later life of its id.
func (m *Machine) isUnheard() bool { return m.self.later > m.self.boot }

// duplicateObstacle is for people.
func (m *Machine) duplicateObstacle() string {
	if m.outlivesAt() == never {
		return "somebody uses the id " + m.cfg.ID + " with a boot number that no start can have: the others do not hear this node; give it another node.id"
	}
	return fmt.Sprintf("a later start of the id %s is known, of another node or of this one before it lost data.dir: "+
		"the others do not hear this one until that has been silent for %v",
		m.cfg.ID, m.cfg.Suspicion())
}

// outlivesAt is when this node takes a boot number above that of the other process with its id, if that is not heard again; never if it need
// not, or cannot: a number so great is no time of a start, but forged. A process that was stopped has the words of the other one unread in its
// socket, and a disk that is full is not asked all the time: hence notBefore.
func (m *Machine) outlivesAt() time.Duration {
	if !m.isUnheard() || m.self.later >= math.MaxInt64 {
		return never
	}
	return max(m.self.laterAt+m.cfg.Suspicion(), m.turn.notBefore)
}

// takeGreaterBoot has this node heard again when the other process with its id is gone. The number is on disk before it is used, as after any
// start. Two processes that both live cannot outbid each other faster than once in S, because each has to miss the other for so long.
func (m *Machine) takeGreaterBoot() {
	if at := m.outlivesAt(); at == never || m.now < at {
		return
	}
	m.self.replaced = m.self.boot
	m.self.boot, m.self.since = m.self.later+1, m.now
	m.saved = max(m.saved, min(m.highest+1, math.MaxInt64))
	m.do(SaveTerm{Number: m.saved, Boot: m.self.boot})
	m.presence.next = m.now
	m.report(Revived, m.cfg.ID, "the other node with this id has been silent for %v: this one has taken boot number %d, and the others hear it again",
		m.now-m.self.laterAt, m.self.boot)
}

// keepBoot goes back to the number before, if a new one could not be saved, and waits before the next attempt. It was saved if
// that is among the actions of the last event that were done: what has failed is a later one then.
func (m *Machine) keepBoot(done []Action) {
	saved := slices.ContainsFunc(done, func(a Action) bool { save, ok := a.(SaveTerm); return ok && save.Boot == m.self.boot })
	if m.self.replaced == 0 || saved {
		return
	}
	m.self.boot, m.self.replaced = m.self.replaced, 0
	m.turn.notBefore = max(m.turn.notBefore, m.now+m.cfg.Suspicion())
}
