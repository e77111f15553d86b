package cachesync

import (
	"slices"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// setKnowledge is the part of a link that tracks the standby's place in the in-sync set, and what the standby knows of it.
//
// A standby enters the set in the order joining, believes, member. member and believes are cleared together, when a set without the
// standby takes effect; believes earlier if the standby acknowledges that set. A member of a term's first set begins with member alone.
type setKnowledge struct {
	// joining is set when the standby has nearly caught up and may enter the set. It may stay set after that.
	joining bool
	// believes is set when a set with the standby in it is sent, because the standby may take itself for a member from then on.
	believes bool
	// member is set while the effective set has the standby.
	member bool
	// unaware is set until the next batch tells the standby whether it is a member.
	unaware bool
	// sent is the version of the last set that was sent on this stream. acknowledged is that of the last set that the standby has
	// acknowledged, on any stream.
	sent, acknowledged uint64
	// trustedFrom is the time from which no other node relies on a Word that the standby gave before it knew the acknowledged set.
	trustedFrom time.Time
	// goesBy are the sets by which the standby may judge whether it is in sync: the last one that it has acknowledged and was in, and
	// those that were sent since and have it.
	goesBy []Record
}

// counts reports whether commits wait for the standby.
func (s *setKnowledge) counts() bool { return s.joining || s.mayClaimMembership() }

// mayClaimMembership reports whether the standby may take itself for a member of the in-sync set.
func (s *setKnowledge) mayClaimMembership() bool { return s.member || s.believes }

// cancelJoin stops commits from waiting for a standby that has not been told of a set with it. Any other has to be left out by a new set.
func (s *setKnowledge) cancelJoin() { s.joining = s.joining && s.mayClaimMembership() }

// beginStream has the standby told again whether it is a member, and what the set is.
func (s *setKnowledge) beginStream() { s.unaware, s.sent = true, 0 }

// offer notes that a set with the standby in it is about to be sent.
func (s *setKnowledge) offer(record Record) { s.believes, s.goesBy = true, append(s.goesBy, record) }

// acknowledge notes that the standby has acknowledged a message of the master of term. It reports whether the message carried a later
// set than any that the standby had acknowledged; trustedFrom is kept only then.
func (s *setKnowledge) acknowledge(m message, term cluster.Term, trustedFrom time.Time) (later bool) {
	if m.setVersion == 0 {
		return false
	}
	later = m.setVersion > s.acknowledged
	if later {
		s.acknowledged, s.trustedFrom = m.setVersion, trustedFrom
	}
	s.goesBy = slices.DeleteFunc(s.goesBy, func(r Record) bool { return r.Term != term || r.Version < m.setVersion })
	if m.leavesOut && m.setVersion == s.sent {
		s.believes = false
	}
	return later
}

// takeEffect notes whether the set that takes effect has the standby. A set without it takes effect only when the standby cannot take
// itself for a member any more.
func (s *setKnowledge) takeEffect(member bool) { s.member, s.believes = member, s.believes && member }

// hasAcknowledged reports whether the standby has acknowledged this set of the reign, or a later one.
func (s *setKnowledge) hasAcknowledged(record Record) bool { return s.acknowledged >= record.Version }

// vouchesFor reports whether the standby has acknowledged a set, and no other node relies any more on what it has said before that.
func (s *setKnowledge) vouchesFor(record Record, now time.Time) bool {
	return s.hasAcknowledged(record) && !now.Before(s.trustedFrom)
}

// hasWitnesses reports whether each set that the standby may go by has a witness: a member, other than the standby and that set's
// master, for which qualifies holds. A standby that has lost its master asks the other members, and learns from a witness's Word, or
// from its silence, that it may have been left out.
func (s *setKnowledge) hasWitnesses(standby string, qualifies func(id string) bool) bool {
	for _, record := range s.goesBy {
		if !slices.ContainsFunc(record.Members, func(id string) bool { return id != standby && id != record.Term.Node && qualifies(id) }) {
			return false
		}
	}
	return true
}
