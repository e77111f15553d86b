package netns_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// TestDeafStandby: a firewall drops the datagrams to a standby, and lets connections pass. The standby says so, and does not take the role
// from a master that works: not while it runs, and not when it is started anew behind that firewall.
func TestDeafStandby(t *testing.T) {
	s := newStage(t) // At the default delay: nobody objects to a deaf node that misses a master which is only held up.
	master := s.settled()
	s.watched(master)
	deaf := s.others(master)[0]
	s.busy(50)
	before := s.promotions()
	deafened := func(files string) {
		t.Helper()
		known := deaf.Log.Len()
		s.eventually(deaf.ID+" says that it is deaf", func() error {
			for _, line := range deaf.Log.Lines(known) {
				if strings.Contains(line.Msg, "its heartbeats do not arrive here") {
					return nil
				}
			}
			if s.promotions()[deaf.ID] != before[deaf.ID] {
				return errors.New("it was promoted")
			}
			return errors.New("it does not")
		})
		// Its word comes at the moment at which it would have taken over.
		status, err := deaf.Status(s.within())
		if err != nil || cluster.Leads(status) || status.GetElection().GetMasterId() != master.ID ||
			!strings.Contains(status.GetElection().GetReason(), "failover.interface") {
			t.Errorf("%s: %v, %v", deaf.ID, status.GetElection(), err)
		}
		s.feed(files, 20)
	}
	s.net.deafenDatagrams(deaf.ID)
	deafened("deaf")
	if err := deaf.Terminate(); err != nil {
		t.Fatal(err)
	}
	if _, err := deaf.Wait(s.within()); err != nil {
		t.Fatal(err)
	}
	if err := deaf.Start(); err != nil {
		t.Fatal(err)
	}
	deafened("started")
	s.net.clear()
	if now := s.settled(); now != master {
		t.Errorf("%s leads, %s did", now.ID, master.ID)
	}
	for id, n := range s.promotions() {
		if n != before[id] {
			t.Errorf("%s was promoted %d times, then %d", id, before[id], n)
		}
	}
	s.end()
}
