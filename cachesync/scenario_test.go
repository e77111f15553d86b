package cachesync_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// Stories that have hurt others. Each is told in full, although the simulations meet most of them too.

// The master's cachesync dies and comes back at once with nothing, while its host goes on: the same node may well be
// elected again. It must take its own table back from the standbys, and must not think that it is in sync before.
func TestMastersMirrorIsRestartedInMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNetwork(t, 1, nil)
		defer net.stop()
		a := net.start("a")
		standbys := []*node{net.start("b"), net.start("c")}
		lead(t, a, 1)
		commit(t, a, 1, received("m1"), cluster.Committed)
		commit(t, a, 1, cluster.Op{Kind: cluster.OpProducing, MessageID: "m1"}, cluster.Committed)
		commit(t, a, 1, received("m2"), cluster.Committed)
		commit(t, a, 1, received("m3"), cluster.Committed)
		commit(t, a, 1, cluster.Op{Kind: cluster.OpDone, MessageID: "m3"}, cluster.Committed)
		net.kill(a)
		a = net.start("a")
		synctest.Wait()
		if s := a.State(); s.InSync || s.Recorded {
			t.Errorf("with nothing in its memory it says %+v", s)
		}
		for _, p := range standbys {
			if s := p.State(); !s.InSync {
				t.Errorf("%s says %+v", p.id, s)
			}
		}
		if _, err := a.Lead(t.Context(), term(1, "a")); err == nil {
			// The term was led by the process before: this one finds that out with the table that it fetches.
			t.Error("one term was written by two processes")
		}
		before := net.pulls
		taken := lead(t, a, 2)
		if got := ids(taken.Entries); !slices.Equal(got, []string{"m1", "m2"}) || net.pulls != before+1 {
			t.Fatalf("taken over %v after %d fetches", got, net.pulls-before)
		}
		for _, e := range taken.Entries {
			if dup := e.MessageID == "m1"; e.PossibleDuplicate != dup {
				t.Errorf("%+v", e)
			}
		}
		commit(t, a, 2, received("m3"), cluster.DoneBefore)
		synctest.Wait()
		if s := a.State(); s.InSyncStandbys != 2 {
			t.Errorf("it leads with %d standbys", s.InSyncStandbys)
		}
	})
}

// A standby is stopped for so long that the master goes on without it. Then the master dies, and the standby goes on with
// what was in its buffers. It is told by nobody that it was left out.
func TestDroppedStandbyWakesWhenTheMasterDies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNetwork(t, 1, patient)
		defer net.stop()
		a, b := net.start("a"), net.start("b")
		lead(t, a, 1)
		commit(t, a, 1, received("both"), cluster.Committed)
		time.Sleep(time.Second)
		net.cut("a", "b")
		commit(t, a, 1, received("alone"), cluster.Committed) // after AloneAfter
		if s := a.State(); !s.Alone {
			t.Fatalf("the master says %+v", s)
		}
		net.kill(a)
		net.heal()
		for range 200 {
			if s := b.State(); s.InSync {
				t.Fatalf("it lacks what the master has committed, and says %+v", s)
			}
			time.Sleep(50 * time.Millisecond)
		}
		if s := b.State(); !s.Recorded || s.SetTerm != term(1, "a") {
			t.Errorf("it knows of no later set: %+v", s)
		}
	})
}

// A node comes back with a message that was finished long ago: the window has forgotten it, and so many masters have come
// and gone that its term's seal is forgotten, too. Nobody may do it once more.
func TestMessageFinishedLongAgoIsNotTakenUp(t *testing.T) {
	for _, terms := range []uint64{3, 300} {
		t.Run(fmt.Sprint(terms, " terms ago"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				net := newNetwork(t, 1, func(c *cachesync.Config) { c.Limits.DedupeCount = 2 })
				defer net.stop()
				net.disks["c"] = newDisk()
				a, b, c := net.start("a"), net.start("b"), net.start("c")
				lead(t, a, 1)
				commit(t, a, 1, received("old"), cluster.Committed)
				net.kill(c) // with "old" on its disk
				commit(t, a, 1, cluster.Op{Kind: cluster.OpDone, MessageID: "old"}, cluster.Committed)
				nodes := []*node{a, b}
				master := a
				for number := uint64(2); number <= terms; number++ {
					master = nodes[number%2]
					lead(t, master, number)
					id := fmt.Sprint("m", number)
					commit(t, master, number, received(id), cluster.Committed)
					commit(t, master, number, cluster.Op{Kind: cluster.OpDone, MessageID: id}, cluster.Committed)
				}
				taken := adoptions(t, master)
				c = net.start("c")
				time.Sleep(2 * time.Second)
				if got := taken(); len(got) > 0 {
					t.Errorf("taken up: %v", ids(got))
				}
				if s := c.State(); !s.InSync || len(c.Table().Entries) > 0 {
					t.Errorf("it says %+v and holds %v", s, ids(c.Table().Entries))
				}
			})
		})
	}
}

// A message is about to be produced, and that waits behind a batch that is on its way. Whenever the master dies meanwhile:
// if the host was told that it may produce, the next master knows that the message may have been produced.
func TestProducingBehindABatchInFlight(t *testing.T) {
	answered, unanswered := 0, 0
	for after := time.Duration(0); after < 60*time.Millisecond; after += time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			net := newNetwork(t, uint64(after), nil)
			defer net.stop()
			a, b := net.start("a"), net.start("b")
			lead(t, a, 1)
			commit(t, a, 1, received("m"), cluster.Committed)
			net.slow("a", "b", 15*time.Millisecond)
			net.slow("b", "a", 10*time.Millisecond)
			batch := begin(a, 1, received("on its way"))
			time.Sleep(time.Millisecond)
			producing := begin(a, 1, cluster.Op{Kind: cluster.OpProducing, MessageID: "m"})
			time.Sleep(after)
			synctest.Wait()
			net.kill(a)
			<-batch
			may := (<-producing).result == cluster.Committed
			for _, e := range lead(t, b, 2).Entries {
				if e.MessageID != "m" {
					continue
				}
				if may && (!e.PossibleDuplicate || e.State != cluster.EntryProducing) {
					t.Errorf("killed after %v: it was produced, and the next master has %+v", after, e)
				}
			}
			if may {
				answered++
			} else {
				unanswered++
			}
		})
	}
	if answered == 0 || unanswered == 0 {
		t.Errorf("%d times the host was told, %d times it was not: that shows nothing", answered, unanswered)
	}
}
