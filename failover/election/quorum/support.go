package quorum

import (
	"slices"
	"time"
)

// Never is the time of what has not happened.
const Never = time.Duration(-1 << 62)

// kept is how many heartbeats can be under way at once. An acknowledgement of an older one is worth nothing.
const kept = 64

// Support is what the voters have acknowledged of one master's heartbeats. An acknowledgement counts from the moment when its heartbeat was
// sent: that is certainly not later than the moment from which the voter withholds its vote from others.
type Support struct {
	// Beats counts the heartbeats, the last of which was sent At.
	Beats uint64
	At    time.Duration

	// master and disk name the master as a voter. It acknowledges each heartbeat as it sends it.
	master string
	disk   uint64

	sent [kept]time.Duration
	acks map[string]Acknowledged
}

// Acknowledged is what a voter has acknowledged.
type Acknowledged struct {
	// Disk is the one on which the voter keeps its promises.
	Disk uint64
	// At is when the last heartbeat was sent that it has acknowledged, Sequence the number of that.
	At       time.Duration
	Sequence uint64
	// Voters is the list of voters that it had on disk then.
	Voters Stamp
}

// NewSupport returns the support of a master that has not sent a heartbeat yet. disk is the one that the master votes with.
func NewSupport(master string, disk uint64) *Support {
	return &Support{master: master, disk: disk, acks: make(map[string]Acknowledged)}
}

// Beat notes that the next heartbeat is sent.
func (s *Support) Beat(at time.Duration) {
	s.Beats++
	s.At = at
	s.sent[s.Beats%kept] = at
}

// Acknowledge takes the acknowledgement of a heartbeat, and reports whether it says anything new.
func (s *Support) Acknowledge(id string, disk, sequence uint64, voters Stamp) bool {
	if sequence == 0 || sequence > s.Beats || sequence+kept <= s.Beats {
		return false
	}
	at := s.sent[sequence%kept]
	old, known := s.acks[id]
	known = known && old.Disk == disk
	if known && old.At >= at && old.Voters == voters && old.Sequence >= sequence {
		return false
	}
	if !known {
		old = Acknowledged{At: at}
	}
	s.acks[id] = Acknowledged{Disk: disk, At: max(at, old.At), Voters: voters, Sequence: max(sequence, old.Sequence)}
	return true
}

// Of returns what a node has acknowledged.
func (s *Support) Of(id string) Acknowledged { return s.acks[id] }

// All returns when each node has acknowledged last.
func (s *Support) All() map[string]time.Duration {
	all := make(map[string]time.Duration, len(s.acks))
	for id, a := range s.acks {
		all[id] = a.At
	}
	return all
}

// Since is the latest moment up to which a majority of a list has acknowledged, Never if none has.
func (s *Support) Since(v Voters) time.Duration {
	var buffer [16]time.Duration
	times := buffer[:0]
	for _, id := range v.IDs {
		switch a := s.acks[id]; {
		case s.isMaster(v, id):
			times = append(times, s.At)
		case v.Counts(id, a.Disk):
			times = append(times, a.At)
		default:
			times = append(times, Never)
		}
	}
	if len(times) == 0 {
		return Never
	}
	slices.Sort(times)
	return times[len(times)-v.Majority()]
}

// HasList reports whether a majority of a list has that list on disk. The master has written it before any voter heard of it.
func (s *Support) HasList(v Voters) bool {
	return v.Agree(func(id string) bool {
		a := s.acks[id]
		return v.Settled && s.isMaster(v, id) || v.Counts(id, a.Disk) && a.Voters == v.Stamp
	})
}

// HasBeat reports whether a majority of a list has acknowledged a heartbeat or a later one, and so has on disk what it carried. The master
// counts only if masterHasIt.
func (s *Support) HasBeat(v Voters, sequence uint64, masterHasIt bool) bool {
	return v.Agree(func(id string) bool {
		a := s.acks[id]
		return masterHasIt && s.isMaster(v, id) || v.Counts(id, a.Disk) && a.Sequence >= sequence
	})
}

// isMaster reports whether a voter of a list is the master, with the vote file that is enrolled there.
func (s *Support) isMaster(v Voters, id string) bool { return id == s.master && v.Counts(id, s.disk) }
