package netns_test

import (
	"errors"
	"fmt"
	"maps"
	"testing"
	"time"
)

// TestPartitionQuorum: with a quorum the master that is cut off shuts its gate before the others lead, and there are
// never two gates open. Afterwards the old master follows, in the same process, without another promotion.
func TestPartitionQuorum(t *testing.T) {
	f := observe(t, newStageWith(t, steady(3)))
	old := f.settled()
	before := f.promotions()
	pid := old.PID()
	cut := time.Now()
	f.net.cut(old.ID)
	next := f.leads(f.others(old))
	led := time.Now()
	f.eventually(old.ID+" says how it is", func() error {
		s := f.gates.statusSince(old.ID, led)
		if s == nil {
			return errors.New("it does not answer")
		}
		if s.GetGateOpen() {
			t.Errorf("%s leads, and the gate of %s is not shut: %v", next.ID, old.ID, s)
		}
		return nil
	})
	f.eventually("files come out on the majority's side", func() error {
		f.read()
		if f.writes[len(f.writes)-1].Node != next.ID {
			return errNotSettled
		}
		return nil
	})
	f.net.mend(old.ID)
	if winner := f.settled(); winner != next {
		t.Errorf("%s leads after the partition, %s did in it", winner.ID, next.ID)
	}
	before[next.ID]++
	if after := f.promotions(); !maps.Equal(before, after) {
		t.Errorf("promotions should be %v, one more for %s, they are %v", before, next.ID, after)
	}
	if old.PID() != pid || !old.Running() {
		t.Errorf("%s has not stayed in its process", old.ID)
	}
	samples := f.gates.since(cut)
	all := spans(samples)
	most, twice := overlap(all)
	if most != 1 {
		t.Errorf("%d gates were open at once, for %v", most, twice)
	}
	for _, s := range samples[old.ID] {
		if !s.open {
			t.Logf("cut at 0; %s says that its gate is shut at %v; %s says that its own is open at %v",
				old.ID, s.received.Sub(cut), next.ID, opened(all, next.ID).Sub(cut))
			break
		}
	}
	f.finish()
}

// TestPartitionPaused: the maintenance of a switch. While promotions are paused the master that is cut off shuts its gate and keeps the
// role, longer than it would otherwise, and works on in the same term when the network is back.
func TestPartitionPaused(t *testing.T) {
	s := newStageWith(t, map[string]string{"failover.members": "3"})
	master := s.settled()
	before := s.promotions()
	say := func(command string) {
		t.Helper()
		s.eventually("all confirm "+command, func() error {
			_, err := master.Command(t.Context(), command)
			return err
		})
	}
	say("pause")
	s.busy(300)
	s.net.cut(master.ID)
	s.eventually("the lease has lapsed for longer than S", func() error {
		status, err := master.Status(t.Context())
		if err == nil && (!status.GetGateLapsed() || -status.GetGateValidNanos() < status.GetPatienceNanos()+int64(time.Second)) {
			err = fmt.Errorf("lapsed: %v, valid for %v; %s", status.GetGateLapsed(), time.Duration(status.GetGateValidNanos()), status.GetReason())
		}
		return err
	})
	s.net.mend(master.ID)
	s.feed("after", 50)
	if winner := s.settled(); winner != master {
		t.Errorf("%s leads after the partition, %s did before", winner.ID, master.ID)
	}
	say("resume")
	if after := s.promotions(); !maps.Equal(before, after) {
		t.Errorf("promotions should be %v, they are %v", before, after)
	}
	s.end()
}

// opened is when a node said for the first time that its gate is open.
func opened(all []span, node string) time.Time {
	for _, s := range all {
		if s.node == node {
			return s.from
		}
	}
	return time.Time{}
}
