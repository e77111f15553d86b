package quorum_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/failover/election/quorum"
)

var three = quorum.Voters{Stamp: quorum.Stamp{Number: 4, Count: 1}, IDs: []string{"a", "b", "c"}, Disks: []uint64{1, 2, 3}, Settled: true}

func TestVotersAreTheirDisks(t *testing.T) {
	if !three.Has("b") || !three.Counts("b", 2) || three.Counts("b", 9) || three.Counts("d", 0) {
		t.Error("a node votes with the disk that is on the list, and with no other")
	}
	if short := (quorum.Voters{IDs: []string{"a"}}); short.Counts("a", 0) {
		t.Error("a list that does not say which disk a node has gives it no vote")
	}
	four := three.With("bb", 7)
	if !slices.Equal(four.IDs, []string{"a", "b", "bb", "c"}) || !four.Counts("bb", 7) || !four.Counts("c", 3) || four.Settled {
		t.Errorf("with one more the voters are %+v", four)
	}
	if back := four.Without("bb"); !back.Same(three) || back.Equal(three) {
		t.Errorf("without that one they are %+v: the same voters on another list", back)
	}
}

func TestMajorities(t *testing.T) {
	for count, want := range map[int]int{1: 1, 2: 2, 3: 2, 4: 3, 5: 3} {
		v := quorum.Voters{IDs: []string{"a", "b", "c", "d", "e"}[:count]}
		for yes := range count + 1 {
			if agree := v.Agree(func(id string) bool { return slices.Index(v.IDs, id) < yes }); agree != (yes >= want) {
				t.Errorf("%d of %d agree: %v", yes, count, agree)
			}
		}
	}
	if (quorum.Voters{}).Agree(func(string) bool { return true }) {
		t.Error("nobody is a majority")
	}
}

// A majority stands behind a master since the last heartbeat that so many have acknowledged was sent, not since the answers came.
func TestSupportCountsFromTheHeartbeat(t *testing.T) {
	s := quorum.NewSupport("a", 1)
	since := func(want time.Duration) {
		t.Helper()
		if got := s.Since(three); got != want {
			t.Errorf("a majority acknowledges since %v, want %v", got, want)
		}
	}
	s.Beat(10)
	since(quorum.Never)
	s.Beat(20)
	if !s.Acknowledge("b", 2, 1, three.Stamp) || s.Acknowledge("b", 2, 1, three.Stamp) {
		t.Error("an acknowledgement is news once")
	}
	since(10)
	s.Acknowledge("c", 3, 2, three.Stamp)
	since(20)
	s.Acknowledge("b", 2, 3, three.Stamp) // It was never sent.
	s.Beat(30)
	since(20)
	s.Acknowledge("b", 9, 3, three.Stamp) // It has lost its disk, and with that its vote.
	s.Acknowledge("c", 9, 3, three.Stamp)
	since(quorum.Never)
}

// Whatever order acknowledgements come in, a majority never stands behind a later heartbeat than so many have acknowledged.
func TestSupportIsNeverTooLong(t *testing.T) {
	for seed := range uint64(200) {
		random, s, acknowledged := rand.New(rand.NewPCG(seed, 1)), quorum.NewSupport("a", 1), map[string]uint64{}
		for range 300 {
			if random.IntN(3) == 0 {
				s.Beat(time.Duration(s.Beats + 1))
			}
			id, sequence := three.IDs[1+random.IntN(2)], random.Uint64N(s.Beats+2)
			s.Acknowledge(id, three.Disks[slices.Index(three.IDs, id)], sequence, three.Stamp)
			if sequence <= s.Beats {
				acknowledged[id] = max(acknowledged[id], sequence)
			}
			if since := s.Since(three); since > time.Duration(max(acknowledged["b"], acknowledged["c"])) {
				t.Fatalf("seed %d: a majority since %d, but b and c have acknowledged %v", seed, since, acknowledged)
			}
		}
	}
}

// A majority has a list, or what a heartbeat carried, only by acknowledgements that say so, given with the disks that count.
func TestWhatAMajorityHasOnDisk(t *testing.T) {
	s := quorum.NewSupport("a", 1)
	s.Beat(10)
	s.Beat(20)
	s.Acknowledge("b", 2, 1, quorum.Stamp{Number: 3, Count: 1})
	s.Acknowledge("c", 9, 2, three.Stamp)
	if s.HasList(three) || s.HasBeat(three, 2, true) || !s.HasBeat(three, 1, true) {
		t.Error("b has the first heartbeat and an older list, and c has no vote")
	}
	s.Acknowledge("b", 2, 2, three.Stamp)
	if !s.HasList(three) || !s.HasBeat(three, 2, true) {
		t.Error("the master and b are a majority")
	}
	if s.HasBeat(three, 2, false) {
		t.Error("b alone is no majority")
	}
}
