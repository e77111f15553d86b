package election_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/failover/election"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// TestReadinessIsTold: that a standby cannot lead, and can again, the others hear at once, so that the role can be handed back. One that
// changes all the time is heard once per step, and a steady one once per delay.
func TestReadinessIsTold(t *testing.T) {
	t.Parallel()
	c := newCluster(1)
	for _, id := range []string{"a", "b"} {
		c.start(c.add(id, election.Config{Delay: simDelay, Retries: simRetries}))
	}
	c.run(5*simDelay + simDelay/8)
	a, b := c.node("a"), c.node("b")
	for _, ready := range []bool{false, true} {
		a.host.CanLead = ready
		c.hostReports(a)
		c.run(2 * a.config.Stagger())
		if got := b.machine.Peers()[0].About.CanLead; got != ready {
			t.Errorf("it can lead: %v, and is heard to say %v", ready, got)
		}
	}
	sent := 0
	c.trace = func(_ time.Duration, id string, what fmt.Stringer) {
		if _, sends := what.(election.Send); sends && id == a.id {
			sent++
		}
	}
	within := func(changes bool) int {
		sent = 0
		for range 1000 {
			a.host.CanLead = a.host.CanLead != changes
			c.hostReports(a)
			c.run(simDelay / 1000)
		}
		return sent
	}
	if steady, most := within(false), 2; steady > most {
		t.Errorf("%d presences within a delay in which nothing has changed", steady)
	}
	if n, most := within(true), int(simDelay/a.config.Stagger())+1; n < most/2 || n > most {
		t.Errorf("%d presences within a delay, want one per step, %d", n, most)
	}
}

// TestSentWithTheReport: a presence or heartbeat that is nearly due goes out with the host's report, and one that is not waits.
func TestSentWithTheReport(t *testing.T) {
	t.Parallel()
	host := cluster.HostReport{CanLead: true, AtRest: true}
	sends := func(actions []election.Action) bool {
		for _, action := range actions {
			if _, sends := action.(election.Send); sends {
				return true
			}
		}
		return false
	}
	for role, observer := range map[election.Role]bool{election.Standby: true, election.Master: false} {
		m := election.New(election.Config{ID: "a", Boot: 1, Delay: simDelay, Retries: simRetries, Observer: observer})
		var sent time.Duration
		for now := time.Duration(0); now < 5*simDelay; now = min(m.Next(), now+simDelay/4) {
			if sends(m.Step(election.HostChanged{At: now, Host: host})) {
				sent = now
			}
		}
		if got := m.State().Role; got != role {
			t.Fatalf("it is %v, want %v", got, role)
		}
		for _, after := range []struct {
			wait time.Duration
			want bool
		}{{simDelay / 2, false}, {simDelay * 9 / 10, false}, {simDelay * 19 / 20, true}, {simDelay*19/20 + 1, false}} {
			if got := sends(m.Step(election.HostChanged{At: sent + after.wait, Host: host})); got != after.want {
				t.Errorf("%v, a report %v after the last message: sends %v, want %v", role, after.wait, got, after.want)
			}
		}
	}
}
