package cachesync

import (
	"slices"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// setKnowledge is the part of a link that tracks the standby's membership of the in-sync set, and which sets the standby has received.
//
// When a standby enters the set, the flags are set in the order joining, believes, member. member and believes are cleared when a set
// without the standby takes effect; believes is cleared earlier if the standby acknowledges that set. A member of a term's first set starts
// with only member set.
type setKnowledge struct {
	// joining is set when the standby has nearly caught up, or is needed, and may enter the set. It may stay set after that.
	joining bool
	// believes is set when a set that includes the standby is sent, because the standby may consider itself a member from then on.
	believes bool
	// member is set while the effective set includes the standby.
	member bool
	// unaware is set while a batch with the current Batch.Member flag has yet to be sent.
	unaware bool
	// sent is the version of the last set that was sent on this stream. acknowledged is that of the last set that the standby has
	// acknowledged, on any stream.
	sent, acknowledged uint64
	// trustedFrom is when the Words that the standby sent before it received the acknowledged set have all expired.
	trustedFrom time.Time
	// goesBy are the sets that the standby may be using to decide whether it is in sync: the last acknowledged set that included it, and
	// the sets sent since then that include it.
	goesBy []Record
}

// counts reports whether commits wait for the standby.
func (s *setKnowledge) counts() bool { return s.joining || s.mayClaimMembership() }

// mayClaimMembership reports whether the standby may consider itself a member of the in-sync set.
func (s *setKnowledge) mayClaimMembership() bool { return s.member || s.believes }

// cancelJoin stops commits from waiting for a joining standby that has not been sent a set that includes it. Any other standby must be
// excluded by a new set.
func (s *setKnowledge) cancelJoin() { s.joining = s.joining && s.mayClaimMembership() }

// beginStream arranges for the membership flag and the set to be sent again.
func (s *setKnowledge) beginStream() { s.unaware, s.sent = true, 0 }

// offer notes that a set with the standby in it is about to be sent.
func (s *setKnowledge) offer(record Record) { s.believes, s.goesBy = true, append(s.goesBy, record) }

// acknowledge records that the standby has acknowledged a message from the master of term. It reports whether the message carried a newer
// set than any acknowledged before; only then is trustedFrom stored.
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

// takeEffect records whether the newly effective set includes the standby. A set without it takes effect only when the standby can no
// longer consider itself a member.
func (s *setKnowledge) takeEffect(member bool) { s.member, s.believes = member, s.believes && member }

// hasAcknowledged reports whether the standby has acknowledged this set of the current term, or a later one.
func (s *setKnowledge) hasAcknowledged(record Record) bool { return s.acknowledged >= record.Version }

// vouchesFor reports whether the standby has acknowledged record, and the Words that it sent before that have expired.
func (s *setKnowledge) vouchesFor(record Record, now time.Time) bool {
	return s.hasAcknowledged(record) && !now.Before(s.trustedFrom)
}

// hasWitnesses reports whether each set in goesBy has a witness: a member, other than the standby and that set's master, for which
// qualifies holds. A standby that has lost its master queries the other members, and infers from a witness's Word, or from the lack of one,
// that it may have been excluded.
func (s *setKnowledge) hasWitnesses(standby string, qualifies func(id string) bool) bool {
	for _, record := range s.goesBy {
		if !slices.ContainsFunc(record.Members, func(id string) bool { return id != standby && id != record.Term.Node && qualifies(id) }) {
			return false
		}
	}
	return true
}
