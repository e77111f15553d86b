package election_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/failover/election"
)

// TestSlowVoters: voters whose answers take longer than the window of a claim elect the first master, and its successor.
func TestSlowVoters(t *testing.T) {
	t.Parallel()
	for _, latency := range []time.Duration{simDelay / 10, simDelay / 4, simDelay / 2} {
		for seed := range uint64(20) {
			c := newVoters(3, 9, 8, 7)
			c.random = newCluster(seed).random
			c.network.latency, c.network.jitter, c.oneGate = latency, latency/2, true
			c.startAll(c.nodes)
			for range 2 {
				c.run(6 * simRetries * simDelay)
				masters := c.masters()
				if len(masters) != 1 || !c.open(c.node(masters[0])) || len(c.faults) > 0 {
					t.Fatalf("latency %v, seed %d: masters %v, want one that works; faults %v", latency, seed, masters, c.faults)
				}
				c.kill(c.node(masters[0]))
			}
		}
	}
}

// TestSlowSaveOfTheTerm: two nodes without a quorum claim at the same moment, and each stands still for longer than the window while it
// saves its term. Neither may take the silence for consent.
func TestSlowSaveOfTheTerm(t *testing.T) {
	t.Parallel()
	const save = simDelay / 2
	c := newCluster(1)
	for _, id := range []string{"a", "b"} {
		c.add(id, election.Config{Delay: simDelay, Retries: simRetries})
	}
	c.trace = func(_ time.Duration, id string, what fmt.Stringer) {
		if term, ok := what.(election.SaveTerm); ok && term.Number == 1 {
			c.network.latency = save + time.Millisecond // The claim leaves after the write.
			c.after(0, func() {
				c.network.latency = time.Millisecond
				c.pause(c.node(id), save)
			})
		}
	}
	c.startAll(c.nodes)
	c.run(2 * simRetries * simDelay)
	if len(c.masters()) != 1 || c.promotions != 1 || len(c.faults) > 0 {
		t.Errorf("masters %v after %d promotions, want one of each; faults %v", c.masters(), c.promotions, c.faults)
	}
}

// TestSlowDisks: a crashed master is replaced although each write blocks one or both of the other voters for several heartbeats.
func TestSlowDisks(t *testing.T) {
	t.Parallel()
	for _, slow := range [][]int{{1}, {2}, {1, 2}} {
		for _, save := range []time.Duration{simDelay * 7 / 4, simDelay * 5 / 2} {
			for seed := range uint64(2) {
				c := newVoters(3, 9, 8, 7)
				c.random, c.oneGate = newCluster(seed).random, true
				c.startAll(c.nodes)
				c.run(3*simRetries*simDelay + time.Duration(seed)*simDelay/2)
				for _, i := range slow {
					c.nodes[i].saveTakes = save
				}
				c.kill(c.nodes[0])
				c.run(8 * simRetries * simDelay)
				if masters := c.masters(); len(masters) != 1 || c.promotions != 2 || len(c.faults) > 0 {
					t.Errorf("nodes %v take %v, seed %d: masters %v after %d promotions; faults %v", slow, save, seed, masters, c.promotions, c.faults)
				}
			}
		}
	}
}
