package failover_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/failover/election"
)

// openHello is the hello of a host whose gate is open for three delays.
func openHello(process uint64, node string, term uint64) string {
	return fmt.Sprintf("%s\t%d\t%d\n", strings.TrimSuffix(hello(process, node, "orders"), "\n"), term, (3 * delay).Milliseconds())
}

const deafness = "its heartbeats do not arrive here"

// TestDeafStandbyAsks: no datagram reaches a any more. It asks b's host, and takes over only when that does not say any more that it works.
func TestDeafStandbyAsks(t *testing.T) {
	for name, test := range map[string]struct {
		says string
		// dead: no answer comes at all.
		dead, stays bool
	}{
		"works":            {says: openHello(7, "b", 1), stays: true},
		"gate shut":        {says: hello(7, "b", "orders")},
		"another term":     {says: openHello(7, "b", 2)},
		"another node":     {says: openHello(7, "c", 1)},
		"another process":  {says: openHello(8, "b", 1)},
		"a frozen process": {says: ""},
		"no answer":        {dead: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := watchTwo(t, hello(7, "b", "orders"))
				pass(50 * delay)
				if n := w.dialled(); n != 1 {
					t.Errorf("a healthy cluster has made %d connections", n)
				}
				w.open(w.address, test.says)
				if test.dead {
					w.vanish(w.address)
				}
				w.network.Cut("b", "a")
				// The last heartbeat was at most a delay ago: S is over between 3 and 4 delays from now.
				pass(3 * delay)
				if w.a.role() != election.Standby {
					t.Errorf("a has not waited for S: %+v", mustState(w.a))
				}
				pass(delay + 20*time.Millisecond)
				if stays := w.a.role() == election.Standby; stays != test.stays {
					t.Errorf("after S a is %v: %s", w.a.role(), mustState(w.a).Reason)
				}
				if !test.stays {
					return
				}
				pass(50 * delay)
				if w.a.role() != election.Standby || !strings.Contains(mustState(w.a).Reason, deafness) {
					t.Errorf("later a is %v: %s", w.a.role(), mustState(w.a).Reason)
				}
				if told := len(w.a.log.with(deafness)); told != 1 {
					t.Errorf("it is told %d times", told)
				}
				w.network.Heal()
				pass(2 * delay)
				if reason := mustState(w.a).Reason; reason != "b leads" {
					t.Errorf("when a hears again: %s", reason)
				}
			})
		})
	}
}

// TestDeafNodeStarts: a node that is started anew, and hears nobody, asks the host of the last master. A port that refuses is no evidence
// of anything: it waits for S, as if it knew none.
func TestDeafNodeStarts(t *testing.T) {
	for _, works := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			w := watchTwo(t, openHello(7, "b", 1))
			if err := w.a.stop(); err != nil {
				t.Fatal(err)
			}
			if !works {
				w.crash(t)
				w.close(w.address)
			}
			w.network.Cut("b", "a")
			a := joinWith(t, w.network, "a", w.a.store, &lines{}, w.dial)
			pass(3 * delay)
			if a.role() == election.Master {
				t.Errorf("a has not waited for S: %+v", mustState(a))
			}
			pass(20 * delay)
			if stays := a.role() == election.Standby; stays != works {
				t.Errorf("b works: %v, a is %v: %s", works, a.role(), mustState(a).Reason)
			}
		})
	}
}
