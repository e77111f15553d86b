package election_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/failover/election"
)

// After a freeze, a peer's report or the answer of the master's host can arrive before the next heartbeat.
func TestFrozenStandbyWarnsOnlyIfHeartbeatsAreLost(t *testing.T) {
	t.Parallel()
	const detection = simRetries * simDelay
	for _, kind := range []election.ReportKind{election.SecondHand, election.Deaf} {
		for lostFor, want := range map[time.Duration]int{simDelay: 0, 2 * detection: 1} {
			c := newVoters(3, 9, 8, 7)
			c.startAll(c.nodes)
			c.run(calm)
			warnings := 0
			c.trace = func(_ time.Duration, _ string, what fmt.Stringer) {
				if report, ok := what.(election.Report); ok && report.Kind == kind {
					warnings++
				}
			}
			c.network.cut[[2]string{"a", "c"}] = kind == election.SecondHand
			c.lives.blocked["c"] = kind == election.Deaf
			c.pause(c.node("c"), 2*detection)
			c.run(2*detection + lostFor)
			clear(c.network.cut)
			c.hearAgain()
			c.run(calm)
			if warnings != want || c.promotions != 1 {
				t.Errorf("%v, no heartbeat for %v after the freeze: %d warnings, want %d; %d promotions", kind, lostFor, warnings, want, c.promotions)
			}
		}
	}
}
