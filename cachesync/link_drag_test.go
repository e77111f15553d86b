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

func TestNothingIsCommittedWithoutTheLastCopy(t *testing.T) {
	for _, delay := range []time.Duration{400 * time.Millisecond, 900 * time.Millisecond, 1500 * time.Millisecond, 1900 * time.Millisecond} {
		for _, loss := range []string{"process", "machine"} {
			t.Run(fmt.Sprint(loss, " ", delay), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { losesFastStandby(t, loss, delay) })
			})
		}
	}
}

func losesFastStandby(t *testing.T, loss string, delay time.Duration) {
	net := newNetwork(t, 1, func(c *cachesync.Config) { c.ShedSlow, c.AloneAfter = true, 6500*time.Millisecond })
	defer net.stop()
	a, b, c := net.start("a"), net.start("b"), net.start("c")
	lead(t, a, 1)
	write := func(members string) (withoutC int) {
		t.Helper()
		for begun := time.Now(); time.Since(begun) < 30*time.Second; time.Sleep(50 * time.Millisecond) {
			if <-begin(a, 1, received(time.Now().String())); c.State().Position != a.State().Position {
				withoutC++
			}
		}
		if got := fmt.Sprint(a.State().SetMembers); got != members {
			t.Fatalf("the set is %s, want %s", got, members)
		}
		return withoutC
	}
	net.slow("a", "c", delay)
	write("[a b]")
	if loss == "process" {
		net.kill(b)
	} else {
		net.cut("a", "b")
	}
	if alone := write("[a c]"); alone > 0 {
		t.Errorf("%d changes were committed by the master alone", alone)
	}
	net.start("d")
	write("[a d]")
}
