package cachesync_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/cachesync"
)

// A standby that stays within the lag timeout is excluded only while another one is much faster.
func TestDraggingStandby(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNetwork(t, 1, func(c *cachesync.Config) { c.ShedSlow = true })
		defer net.stop()
		a, b, c := net.start("a"), net.start("b"), net.start("c")
		lead(t, a, 1)
		expect := func(situation string, delayB, delayC time.Duration, members string) {
			t.Helper()
			net.slow("a", "b", delayB)
			net.slow("a", "c", delayC)
			begun, before := time.Now(), a.State().SetVersion
			for i := 0; time.Since(begun) < 30*time.Second; i++ {
				<-begin(a, 1, received(fmt.Sprint(situation, i)))
				time.Sleep(200 * time.Millisecond)
			}
			if s := c.State(); fmt.Sprint(s.SetMembers) != members || s.SetVersion > before+2 {
				t.Errorf("%s: the set is %v after %d changes, want %s", situation, s.SetMembers, s.SetVersion-before, members)
			}
		}
		const slow = 400 * time.Millisecond
		expect("both are slow", slow/2, slow, "[a b c]")
		expect("one is slow", 0, slow, "[a b]")
		expect("it has recovered", 0, 0, "[a b c]")
		expect("it is slow again", 0, slow, "[a b]")
		net.kill(b)
		expect("it is the last copy", 0, slow, "[a c]")
	})
}
