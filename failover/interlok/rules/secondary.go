package rules

import (
	"github.com/understudy-ha/understudy/failover/election"
	"github.com/understudy-ha/understudy/failover/interlok/packet"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// wait does the periodic work of a secondary.
func (m *Machine) wait() {
	if m.now < m.cfg.Start+m.cfg.Listen {
		return
	}
	if m.role == election.Starting {
		m.become(election.Standby, "has listened")
	}
	if obstacle := m.obstacle(); obstacle != "" {
		m.fallSilent(obstacle)
		return
	}
	m.appear()
	if m.now >= m.standby.nextPoll {
		m.poll()
	}
	if m.mayLead() {
		m.promote()
		return
	}
	if m.now >= m.nextPing {
		m.nextPing = m.now + m.cfg.Interval
		m.do(Send{Ping: m.ping(packet.Secondary, m.standby.position), Copies: 1})
	}
}

// fallSilent stops the pings of a secondary that could not lead. The others leave it out after the timeout; one that
// pinged in position 1 and could not lead would keep them waiting for ever.
func (m *Machine) fallSilent(why string) {
	if m.standby.silent {
		return
	}
	m.standby.silent, m.standby.silentAt = true, m.now
	m.report(Muted, "", "no pings, so that the others do not count on this node: %s", why)
}

// appear starts or resumes the pings. A member that returns after the others have removed it takes the last position, so that no other
// position changes.
func (m *Machine) appear() {
	if !m.standby.silent {
		return
	}
	m.standby.silent, m.nextPing, m.standby.nextPoll = false, m.now, m.now
	m.standby.placedAt = m.now
	// Another one may appear at the same moment: each has to learn the other's place first.
	m.standby.notBefore = max(m.standby.notBefore, m.now+LeastPings*m.cfg.Interval)
	if m.standby.appeared && m.now-m.standby.silentAt > m.cfg.Timeout || m.standby.appeared && m.standby.position == 0 {
		m.standby.position = m.lastPlace()
		m.report(Assigned, "", "Assigning myself secondary position %d", m.standby.position)
	}
	if m.standby.appeared {
		m.report(Unmuted, "", "this node can lead again: it pings")
	}
	m.standby.appeared = true
}

// lastPlace returns the position after the last occupied one.
func (m *Machine) lastPlace() int {
	place := 0
	for _, p := range m.members {
		if p.secondary && p.position < Goodbye-1 {
			place = max(place, p.position)
		}
	}
	return place + 1
}

// poll looks at the positions, as a Java member does every five seconds.
func (m *Machine) poll() {
	m.standby.nextPoll = m.now + m.cfg.Poll
	switch {
	case m.standby.position == 0 || m.anyAt(0) || m.anyAt(m.standby.position):
		m.allocate()
	case m.standby.position > 1 && !m.anyAt(m.standby.position-1):
		m.standby.position--
		m.nextPing, m.standby.placedAt = m.now, m.now
		m.report(Moved, "", "Promoting secondary to position %d", m.standby.position)
	}
}

// allocate sets this member's position to the rank of its id among all secondaries. Every member does this when a position is missing or
// duplicated.
func (m *Machine) allocate() {
	place := 1
	for id, p := range m.members {
		if p.secondary && id.Compare(m.cfg.ID) < 0 {
			place++
		}
	}
	if place == m.standby.position {
		return
	}
	m.standby.position, m.nextPing, m.standby.placedAt = place, m.now, m.now
	m.report(Assigned, "", "Assigning myself secondary position %d", place)
}

// mayLead reports whether this secondary may become primary. As in Java, it must have held position 1 for a poll, so that another member
// with that position has had time to ping.
func (m *Machine) mayLead() bool {
	return m.standby.position == 1 && m.now >= max(m.standby.notBefore, m.standby.placedAt+m.cfg.Poll) && !m.anyAt(1) && m.primary() == nil
}

// promote makes this member the primary.
func (m *Machine) promote() {
	cause := election.Silence
	from := m.last.at
	switch {
	case m.last.term.IsZero():
		cause, from = election.Nobody, m.cfg.Start
	case m.last.resigned:
		cause = election.Resigned
	}
	m.report(Promoting, "", "Primary not available, promoting myself to primary.")
	m.become(election.Master, cause.String())
	m.highest++
	m.mastership.term = cluster.Term{Number: m.highest, Node: m.cfg.NodeID}
	m.standby.position, m.mastership.muted, m.mastership.quietUntil, m.unsaved, m.standby.winner = 0, false, never, true, packet.ID{}
	m.mastership.takeover = &election.Takeover{Cause: cause, After: m.last.term, Detection: max(m.now-from, 0), Heard: m.hears()}
	m.save(m.highest)
	m.beat(announceCopies)
	m.do(election.Promote{Term: m.mastership.term, After: m.last.term, Cause: cause, Takeover: *m.mastership.takeover})
}

// hears are the members that have pinged recently, sorted by id.
func (m *Machine) hears() []election.Hearing {
	heard := make([]election.Hearing, 0, len(m.members))
	for _, id := range m.ids() {
		heard = append(heard, election.Hearing{NodeID: id.String(), Age: max(m.now-m.members[id].at, 0)})
	}
	return heard
}
