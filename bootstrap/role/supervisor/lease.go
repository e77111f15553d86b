package supervisor

import (
	"fmt"
	"math"
	"time"
)

// Lease is the host's view of the master's lease. Until returns its end on the host's clock, and a channel that is closed when that
// changes. It must be safe for concurrent use.
type Lease interface {
	Until() (until time.Duration, renewed <-chan struct{})
}

// forever is a deadline that never passes, such as the end of the lease on a node without an election.
const forever = time.Duration(math.MaxInt64)

// lateBeats is how many heartbeats, each of which renews the lease, may be late or lost before the program is stopped. With fewer, a single
// lost datagram would stop it.
const lateBeats = 2

// killMargin is how long before the end of the lease the program is killed. It allows for the kernel to end all its processes, and for a
// clock drift of 1 % on each of two machines.
func killMargin(lease time.Duration) time.Duration {
	return 100*time.Millisecond + lease/50
}

// most returns the longest possible stop timeout for a lease that is renewed every beat, and the kill margin.
func most(lease, beat time.Duration) (stop, margin time.Duration) {
	margin = killMargin(lease)
	return lease - lateBeats*beat - margin, margin
}

// Fit checks that a program with the stop timeout stop can be stopped within the lease, which lasts retries heartbeat intervals of delay.
// With a quorum the lease is shortened to allow for the clock drift; otherwise drift is 0. The error shows the calculation.
func Fit(stop, delay time.Duration, retries int, drift float64) error {
	lease := time.Duration(retries) * delay
	most, margin := most(lease, delay)
	unsure := time.Duration(float64(lease) * 2 * drift / (1 + drift))
	most -= unsure
	if stop <= most {
		return nil
	}
	remedy := fmt.Sprintf("want at most %s, or a longer failover.delay or more failover.retries", most.Truncate(time.Millisecond))
	if most <= 0 {
		remedy = "nothing is left: a longer failover.delay or more failover.retries are needed"
	}
	quorum := ""
	if unsure > 0 {
		quorum = fmt.Sprintf("less %s because a quorum cannot rely on clocks (failover.drift), ", unsure.Round(time.Millisecond))
	}
	return fmt.Errorf("workload.stop.timeout=%s does not fit into the lease: failover.delay %s x failover.retries %d = %s, %s"+
		"less %s for %d late heartbeats, less %s for the kill and the drift of the clocks, leaves %s; %s",
		stop, delay, retries, lease, quorum, lateBeats*delay, lateBeats, margin, max(most, 0).Truncate(time.Millisecond), remedy)
}

// FitPings is Fit for a member of an Interlok cluster, which pings every interval and may work for lease after each ping. The error shows
// the calculation.
func FitPings(stop, interval, lease time.Duration) error {
	most, margin := most(lease, interval)
	if stop <= most {
		return nil
	}
	return fmt.Errorf("workload.stop.timeout=%s does not fit into the lease of %s that failover.ping.interval.seconds and "+
		"failover.instance.timeout.seconds leave: less %s for %d late pings, less %s for the kill and the drift of the clocks, leaves %s; "+
		"lower it, or shorten the ping interval on all members",
		stop, lease, lateBeats*interval, lateBeats, margin, max(most, 0))
}
