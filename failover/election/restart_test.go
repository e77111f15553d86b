package election_test

import (
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/failover/election"
)

// TestRestartOfAllVoters: all are free to vote S after their start, and many claim then. Whoever wins is acknowledged, and works
// at once: nobody's vote has gone to a worse claim in between.
func TestRestartOfAllVoters(t *testing.T) {
	t.Parallel()
	const suspicion = simRetries * simDelay
	for seed := range min(schedules(), 400) {
		c := newCluster(seed)
		c.oneGate = true
		for _, id := range []string{"a", "b", "c", "d", "e"} {
			c.start(c.add(id, election.Config{Delay: simDelay, Retries: simRetries, Members: 5, Drift: 0.05}))
		}
		c.network.jitter = time.Duration(1 + c.random.Int64N(int64(2*time.Millisecond)))
		c.run(5 * simDelay)
		for _, n := range c.nodes {
			c.kill(n)
			c.after(time.Duration(c.random.Int64N(int64(10*time.Millisecond))), func() { c.start(n) })
		}
		c.run(suspicion + simDelay/2)
		if got := c.masters(); len(got) != 1 || len(c.faults) > 0 {
			t.Fatalf("seed %d: masters %v half a delay after S, faults %v", seed, got, c.faults)
		}
	}
}

// TestCopiedVoteFile: a lost node whose data folder was replaced by that of another one has forgotten its promises.
func TestCopiedVoteFile(t *testing.T) {
	t.Parallel()
	c := newCluster(1)
	for _, id := range []string{"a", "b", "c"} {
		c.start(c.add(id, election.Config{Delay: simDelay, Retries: simRetries, Members: 3, Drift: 0.05}))
	}
	c.run(5 * simDelay)
	a := c.node("a")
	c.kill(a)
	a.savedVote = c.node("b").savedVote
	c.start(a)
	c.run(2 * simRetries * simDelay)
	if q, _ := a.machine.Quorum(); q.Voter || !strings.Contains(q.Withheld, "members replace a a") {
		t.Errorf("%+v", q)
	}
}
