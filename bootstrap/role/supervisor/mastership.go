package supervisor

import (
	"context"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/internal/boottime"
)

// Mastership is one term of this node as master.
type Mastership struct {
	// Term is the number of the term and TermNode the node that holds it; 0 and empty without an election.
	Term     uint64
	TermNode string
	// Lease is nil without an election.
	Lease Lease
	// Context ends when the role is lost.
	Context context.Context
}

// until returns the end of the lease on the boot clock, and a channel that is closed at the next renewal. clock is that of the lease.
func (m Mastership) until(clock func() time.Duration) (until time.Duration, renewed <-chan struct{}) {
	if m.Lease == nil {
		return forever, nil
	}
	// The clocks are read in this order so that a pause between the two makes the result earlier, never later.
	now := boottime.Now()
	end, renewed := m.Lease.Until()
	return now + end - clock(), renewed
}

// awaitLease waits until the lease lasts longer than needed, and returns its end.
func (m Mastership) awaitLease(ctx context.Context, clock func() time.Duration, needed time.Duration) (time.Duration, error) {
	for m.Context.Err() == nil {
		until, renewed := m.until(clock)
		if boottime.Now() < before(until, needed) {
			return until, nil
		}
		select {
		case <-renewed:
		case <-m.Context.Done():
		case <-ctx.Done():
			return 0, context.Cause(ctx)
		}
	}
	return 0, context.Cause(m.Context) //nolint:contextcheck // the context of the term
}

// token returns the term as messages carry it, "number:node"; empty without an election.
func (m Mastership) token() string {
	if m.Term == 0 {
		return ""
	}
	return strconv.FormatUint(m.Term, 10) + ":" + m.TermNode
}

func (m Mastership) environment() []string {
	return []string{"UNDERSTUDY_TERM=" + strconv.FormatUint(m.Term, 10), "UNDERSTUDY_TERM_NODE=" + m.TermNode}
}

// environment describes the node to a program. mark is that of its shim.
func (o Options) environment(mark string) []string {
	return []string{"UNDERSTUDY_NODE_ID=" + o.NodeID, "UNDERSTUDY_CLUSTER=" + o.Cluster, "UNDERSTUDY_DATA_DIR=" + o.DataDir, markName + "=" + mark}
}

// withEnvironment returns the environment of this process with variables added or replaced.
func withEnvironment(variables []string) []string {
	inherited := slices.DeleteFunc(os.Environ(), func(entry string) bool {
		name := entry[:strings.IndexByte(entry, '=')+1]
		return slices.ContainsFunc(variables, func(v string) bool { return strings.HasPrefix(v, name) })
	})
	return append(inherited, variables...)
}

// timeTo returns the time that is left to a moment of the boot clock.
func timeTo(moment time.Duration) time.Duration { return moment - boottime.Now() }

// deadlineOf returns the deadline of ctx on the boot clock, or otherwise if it has none.
func deadlineOf(ctx context.Context, otherwise time.Duration) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return boottime.Now() + max(time.Until(deadline), 0)
	}
	return otherwise
}
