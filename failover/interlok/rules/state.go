package rules

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/understudy-ha/understudy/failover/election"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// Member is another instance, as of its last ping.
type Member struct {
	ID string
	// Ours is set if the member's id identifies it as an Understudy node.
	Ours bool
	// Address is host:port, or only the host over multicast.
	Address string
	// Primary is set if the member leads; Term is then its last known term. Otherwise Position is its position.
	Primary  bool
	Term     cluster.Term
	Position int
	// At is when that ping arrived.
	At time.Duration
}

// State returns the state at the time of the last event.
func (m *Machine) State() election.State {
	s := election.State{Decision: election.Decision{Role: m.role}, Since: m.since}
	s.Reason, s.Obstacle = m.explain()
	if m.role == election.Master {
		s.Term, s.Leader, s.Takeover = m.mastership.term, m.mastership.term, m.mastership.takeover
		if !m.mastership.muted {
			s.Lease = max(m.leaseEnd(), 0)
		}
		return s
	}
	if p := m.primary(); p != nil {
		s.Leader = p.term
	}
	return s
}

// Position is this secondary's place in the order of succession; 0 if it has none.
func (m *Machine) Position() int { return m.standby.position }

// Members returns the other instances: primaries first, then secondaries by position.
func (m *Machine) Members() []Member {
	members := make([]Member, 0, len(m.members))
	for _, id := range m.ids() {
		p := m.members[id]
		member := Member{ID: id.String(), Ours: id.Ours(), Address: p.address(), At: p.at, Position: p.position}
		if p.primary {
			member.Primary, member.Term, member.Position = true, p.term, 0
		}
		members = append(members, member)
	}
	slices.SortStableFunc(members, func(a, b Member) int { return cmp.Compare(a.Position, b.Position) })
	return members
}

// Order lists the other secondaries in their order of succession.
func (m *Machine) Order() []string {
	var order []string
	for _, member := range m.Members() {
		if !member.Primary && member.Position != Goodbye {
			order = append(order, member.ID)
		}
	}
	return order
}

// explain returns the reason for the current role, as text.
func (m *Machine) explain() (text, obstacle string) {
	if m.role == election.Master {
		if m.mastership.muted {
			return "leads, but cannot vouch for its host", ""
		}
		return m.reason, ""
	}
	text = m.reason
	p := m.primary()
	switch {
	case p != nil && p.id != m.standby.winner:
		text = p.address() + " is primary"
	case m.role == election.Starting:
		text = "listens for a primary"
	}
	if m.role == election.Standby && !m.standby.silent {
		text += "; secondary position " + strconv.Itoa(m.standby.position)
	}
	if obstacle = m.obstacle(); obstacle != "" {
		text += "; cannot lead: " + obstacle
	}
	return text, obstacle
}
