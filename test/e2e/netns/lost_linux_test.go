package netns_test

import (
	"errors"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// BenchmarkHostLost is how long three nodes are without a master when its cable is pulled: from its last heartbeat to the promotion, as
// the promoted node's takeover report has it. The limit is S, the delay times the retries, so what it costs above S is the product's own
// part. It wants the machine for itself.
func BenchmarkHostLost(b *testing.B) {
	for _, delay := range []time.Duration{20 * time.Millisecond, time.Second} {
		b.Run(fmt.Sprintf("delay=%v", delay), func(b *testing.B) { lostHosts(b, delay) })
	}
}

func lostHosts(b *testing.B, delay time.Duration) {
	s := newStageWith(b, map[string]string{
		"failover.delay": strconv.FormatInt(delay.Milliseconds(), 10), "failover.retries": strconv.Itoa(retries),
	})
	var worst, sum float64
	rounds := 0
	for b.Loop() {
		master := s.settled()
		lost := time.Now()
		s.net.cut(master.ID)
		took := s.takeover(s.others(master), lost)
		s.net.mend(master.ID)
		b.Logf("%.2f ms", took)
		worst, sum = max(worst, took), sum+took
		rounds++
	}
	b.ReportMetric(0, "ns/op") // That of the loop, which means nothing here.
	b.ReportMetric(sum/float64(rounds), "ms/op")
	b.ReportMetric(worst, "max-ms")
	b.ReportMetric(worst-float64((delay*retries).Milliseconds()), "max-ms-above-S")
}

// takeover waits until one of the nodes reports that it has taken over since a moment, and returns how many milliseconds it was from
// the last master's last sign of life to the promotion.
func (s *stage) takeover(nodes []*cluster.Node, since time.Time) (took float64) {
	s.t.Helper()
	s.eventually("one of them has taken over", func() error {
		for _, node := range nodes {
			for _, line := range node.Log.Lines(0) {
				detection, ok := line.Attrs["detection_ms"].(float64)
				if ok && line.Time.After(since) {
					wait, _ := line.Attrs["wait_ms"].(float64)
					claim, _ := line.Attrs["claim_ms"].(float64)
					took = detection + wait + claim
					return nil
				}
			}
		}
		return errors.New("nobody has")
	})
	return took
}
