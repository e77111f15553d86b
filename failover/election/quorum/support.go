package quorum

import (
	"slices"
	"time"
)

// Never is the time of what has not happened.
const Never = time.Duration(-1 << 62)

// kept is the number of recent heartbeats whose send times are stored. An acknowledgement of an older heartbeat is ignored.
const kept = 64

// Support tracks the voters' acknowledgements of one master's heartbeats. An acknowledgement counts from the send time of its heartbeat,
// which is never later than the start of the voter's promise.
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
	// Disk identifies the voter's vote file.
	Disk uint64
	// At and Sequence are the send time and the number of the last heartbeat that the voter has acknowledged.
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

// Acknowledge records the acknowledgement of a heartbeat, and reports whether it changed anything.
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

// All returns, for each node, the send time of the last heartbeat that it has acknowledged.
func (s *Support) All() map[string]time.Duration {
	all := make(map[string]time.Duration, len(s.acks))
	for id, a := range s.acks {
		all[id] = a.At
	}
	return all
}

// Since returns the latest time t such that a majority of v has acknowledged a heartbeat sent at or after t; Never if there is none.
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

// HasList reports whether a majority of v has the list v on disk. The master counts, because it saves a list before sending it.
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
