package elector

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/plugins/contract/contracttest"
)

func bubbleClock() time.Duration { return time.Hour + time.Duration(time.Now().UnixNano()) }

// TestReleaseAfterCrash: the plugin releases the lease of a crashed host, so the takeover is fast without failover.evidence.
func TestReleaseAfterCrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemory()
		election := Plugin(m.engine(), "test", quietly(), bubbleClock)
		a := contracttest.StartCandidate(t, election, bubbleClock, "a", "failover.evidence=false")
		defer a.Stop()
		contracttest.Await(t, 20*time.Second, []*contracttest.Candidate{a})
		b := startNode(t, m, "b", 1, "failover.evidence=false")
		defer b.Stop()
		time.Sleep(10 * time.Second)
		a.StandStill(true)
		if err := election.Failover.(contract.Survivor).HostExited(t.Context()); err != nil {
			t.Fatal(err)
		}
		a.Die(0)
		contracttest.Await(t, 500*time.Millisecond, []*contracttest.Candidate{b})
		if cause := b.Role().Takeover.Cause; cause != "the process of a is gone" {
			t.Errorf("the cause is %q", cause)
		}
	})
}

// TestCloneYields: of two processes with one id the older one keeps the role, whichever sessions they draw.
func TestCloneYields(t *testing.T) {
	for range 8 {
		synctest.Test(t, func(t *testing.T) {
			m := newMemory()
			start := func() *contracttest.Candidate {
				return contracttest.StartCandidate(t, Plugin(m.engine(), "test", quietly(), bubbleClock), bubbleClock, "a")
			}
			original := start()
			defer original.Stop()
			contracttest.Await(t, 20*time.Second, []*contracttest.Candidate{original})
			term := original.Role().Term
			clone := start()
			defer clone.Stop()
			time.Sleep(20 * time.Second)
			if contracttest.Working(t, original, clone) != original || original.Role().Term != term {
				t.Errorf("the original: %+v; the clone: %+v", original.Role(), clone.Role())
			}
		})
	}
}
