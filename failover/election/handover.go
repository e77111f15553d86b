package election

import (
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// succession is the successor named by the last master. The preference lasts for one claim window.
type succession struct {
	term  cluster.Term // the term that was resigned
	id    string
	until time.Duration
}

// awaitsSuccessor reports whether another node was named to lead next and still has time to claim.
func (m *Machine) awaitsSuccessor() bool {
	return m.turn.successor.id != "" && m.turn.successor.id != m.cfg.ID && m.now < m.turn.successor.until
}

// isSuccessor reports whether the last master has named a node to lead next, and the time for that is not over.
func (m *Machine) isSuccessor(id string) bool {
	return m.turn.successor.id == id && m.now < m.turn.successor.until
}

// noteSuccessor records the named successor, only once per term because a resignation is sent several times.
func (m *Machine) noteSuccessor(term cluster.Term, id string) {
	if m.turn.successor.term != term {
		m.turn.successor = succession{term: term, id: id, until: m.now + m.cfg.Window()}
	}
}

// electable is electorate.electable on a master. Only a master hands over, so any other node reports no obstacle.
func (m *Machine) electable(p *peer) (wait time.Duration, obstacle string) {
	if !m.role.is(Master) {
		return 0, ""
	}
	return m.electorate().electable(p)
}

// considerPreemption implements failover.preempt: it requests a handover to a node of higher priority that has been able to lead for
// PreemptDelay.
func (m *Machine) considerPreemption(master *masterState) {
	if !m.cfg.Preempt {
		return
	}
	best := ""
	for _, p := range m.peers {
		inSync := p.about.Standing.InSync || m.host.NoMirror
		if !p.live(m.now) || !p.about.CanLead || !inSync || p.about.Standing.Priority <= m.cfg.Priority || m.now < p.behindOthersUntil {
			continue
		}
		if wait, obstacle := m.electable(p); wait > 0 || obstacle != "" || p.about.Standing.Handicap > m.host.Handicap {
			continue
		}
		if best == "" || outranks(p.about.Standing, p.id, m.peers.find(best).about.Standing, best) {
			best = p.id
		}
	}
	if best != master.better {
		master.better, master.betterSince = best, m.now
	}
	master.handover = cluster.Handover{}
	if best != "" && m.now-master.betterSince >= m.cfg.PreemptDelay && !m.pause.On {
		master.handover = cluster.Handover{To: best, Reason: "it has the higher priority, and failover.preempt is on"}
	}
}
