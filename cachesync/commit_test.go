package cachesync_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/internal/cluster"
)

func TestBacklogBlocksCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNetwork(t, 1, func(c *cachesync.Config) { c.Backlog = 10 << 10 })
		defer net.stop()
		a := net.start("a")
		net.start("b")
		lead(t, a, 1)
		net.cut("a", "b")
		begun := make(chan int, 100)
		var pending sync.WaitGroup
		pending.Add(100)
		before := time.Now()
		go func() {
			for i := range 100 {
				op := received(fmt.Sprint("m", i))
				op.Payload = make([]byte, 1<<10)
				a.Commit(term(1, "a"), op, false, func(r cluster.CommitResult, err error) {
					if r != cluster.Committed {
						t.Errorf("m%d ended as %v: %v", i, r, err)
					}
					pending.Done()
				})
				begun <- i
			}
		}()
		synctest.Wait()
		if n := len(begun); n < 5 || n > 12 {
			t.Errorf("%d commits of 1 KiB fit into 10 KiB", n)
		}
		pending.Wait()
		if waited := time.Since(before); waited < net.config.LagTimeout {
			t.Errorf("the standby was dropped after %v", waited)
		}
	})
}

func TestEveryCommitIsSettledOnce(t *testing.T) {
	for _, end := range []string{"follow", "kill", "higher term"} {
		t.Run(end, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				net := newNetwork(t, 1, nil)
				net.delay = 5 * time.Millisecond
				defer net.stop()
				a, b := net.start("a"), net.start("b")
				lead(t, a, 1)
				var mu sync.Mutex
				counts := make(map[int]int)
				var order []int
				var writing sync.WaitGroup
				writing.Go(func() {
					for i := range 200 {
						a.Commit(term(1, "a"), received(fmt.Sprint("m", i)), false, func(r cluster.CommitResult, _ error) {
							mu.Lock()
							defer mu.Unlock()
							counts[i]++
							order = append(order, i)
						})
						time.Sleep(time.Millisecond)
					}
				})
				time.Sleep(50 * time.Millisecond)
				switch end {
				case "follow":
					a.Follow()
				case "kill":
					net.kill(a)
				case "higher term":
					lead(t, b, 2)
				}
				writing.Wait()
				synctest.Wait()
				mu.Lock()
				defer mu.Unlock()
				for i := range 200 {
					if counts[i] != 1 || order[i] != i {
						t.Fatalf("m%d was settled %d times, %d-th is m%d", i, counts[i], i, order[i])
					}
				}
			})
		})
	}
}

func TestQuietCommitsAreAnsweredOnlyIfRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNetwork(t, 1, nil)
		defer net.stop()
		a := net.start("a")
		lead(t, a, 1)
		a.Commit(term(1, "a"), received("m"), true, func(r cluster.CommitResult, _ error) { t.Errorf("told %v", r) })
		a.Commit(term(1, "a"), received("n"), true, nil)
		pending := make(chan cluster.CommitResult, 1)
		a.Commit(term(1, "a"), cluster.Op{Kind: cluster.OpDone, MessageID: "x"}, true, func(r cluster.CommitResult, _ error) { pending <- r })
		if r := <-pending; r != cluster.Invalid {
			t.Errorf("told %v", r)
		}
		if got := a.Status().Entries; got != 2 {
			t.Errorf("%d entries", got)
		}
	})
}

func TestAsyncCommitsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNetwork(t, 1, func(c *cachesync.Config) { c.Mode = cachesync.Async })
		defer net.stop()
		a, b := net.start("a"), net.start("b")
		lead(t, a, 1)
		net.cut("a", "b")
		before := time.Now()
		commit(t, a, 1, received("m"), cluster.Committed)
		if time.Since(before) > 0 {
			t.Error("it waited")
		}
		net.heal()
		synctest.Wait()
		if b.State().Position != a.State().Position {
			t.Error("the standby did not get it")
		}
	})
}

// A standby that does not answer keeps nobody from writing to the own disk.
func TestAsyncWaitsForTheOwnDiskOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNetwork(t, 1, func(c *cachesync.Config) { c.Mode = cachesync.Async })
		defer net.stop()
		net.disks["a"] = newDisk()
		a := net.start("a")
		net.start("b")
		lead(t, a, 1)
		net.cut("a", "b")
		before := time.Now()
		for i := range 10 {
			commit(t, a, 1, received(fmt.Sprint("m", i)), cluster.Committed)
		}
		if waited := time.Since(before); waited > 100*time.Millisecond {
			t.Errorf("it took %v", waited)
		}
		if got := len(net.disks["a"].entries); got != 10 {
			t.Errorf("%d are on the disk", got)
		}
	})
}

// Who has sent a batch gets no turn on the processor until the standby has been lost and found again. What there is to send now
// is no business of that stream.
func TestLateSenderLeavesTheNextStreamAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNetwork(t, 1, nil)
		defer net.stop()
		a := net.start("a")
		net.start("b")
		lead(t, a, 1)
		stall := func(id string) (pending chan outcome, over chan struct{}) {
			pending, over = make(chan outcome, 1), make(chan struct{})
			net.stalls <- over
			go func() { pending <- <-begin(a, 1, received(id)) }()
			synctest.Wait()
			return pending, over
		}
		one, late := stall("m1")
		net.reset()
		synctest.Wait()
		two, over := stall("m2")
		three := begin(a, 1, received("m3"))
		synctest.Wait()
		before := time.Now()
		close(late)
		synctest.Wait()
		close(over)
		for _, pending := range []<-chan outcome{one, two, three} {
			if o := <-pending; o.result != cluster.Committed {
				t.Errorf("%+v", o)
			}
		}
		if took := time.Since(before); took > 0 {
			t.Errorf("it took %v", took)
		}
	})
}

// load puts a message of 1 KiB every 10 ms in term 1 until it is over, and says what the slowest put has taken.
func load(t *testing.T, p *node, over func() bool) (worst time.Duration) {
	t.Helper()
	for i := 0; !over(); i++ {
		op := received(fmt.Sprint("load", i))
		op.Payload = make([]byte, 1<<10)
		before := time.Now()
		commit(t, p, 1, op, cluster.Committed)
		commit(t, p, 1, done(op.MessageID), cluster.Committed)
		worst = max(worst, time.Since(before))
		time.Sleep(10 * time.Millisecond)
	}
	return worst
}

// A node joins over a line that carries less than is written. That is no reason for anybody else to wait.
func TestJoinerHoldsUpNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNetwork(t, 1, func(c *cachesync.Config) { c.Backlog, c.MessageBytes = 20<<10, 2000 })
		defer net.stop()
		a := net.start("a")
		net.start("b")
		lead(t, a, 1)
		for i := range 10 {
			op := received(fmt.Sprint("big", i))
			op.Payload = make([]byte, 1<<10)
			commit(t, a, 1, op, cluster.Committed)
		}
		net.slow("a", "c", 100*time.Millisecond)
		c := net.start("c")
		end := time.Now().Add(20 * time.Second)
		if worst := load(t, a, func() bool { return time.Now().After(end) }); worst > 0 {
			t.Errorf("a put took %v", worst)
		}
		if c.State().InSync {
			t.Fatal("the line was quick enough: that shows nothing")
		}
		time.Sleep(10 * time.Second)
		if s := c.State(); !s.InSync || s.Position != a.State().Position {
			t.Errorf("c says %+v, a %+v", s, a.State())
		}
	})
}

// While a node gets a large snapshot more may be written than the backlog holds. It joins all the same, without a second one.
func TestJoinerOfALargeTableCatchesUpUnderLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNetwork(t, 1, func(c *cachesync.Config) { c.Backlog, c.MessageBytes = 20<<10, 2000 })
		defer net.stop()
		a := net.start("a")
		lead(t, a, 1)
		for i := range 300 {
			op := received(fmt.Sprint("big", i))
			op.Payload = make([]byte, 1<<10)
			commit(t, a, 1, op, cluster.Committed)
		}
		net.slow("a", "c", 5*time.Millisecond)
		begun := time.Now()
		c := net.start("c")
		if worst := load(t, a, func() bool { return c.State().InSync || time.Since(begun) > time.Minute }); worst > 50*time.Millisecond {
			t.Errorf("a put took %v", worst)
		}
		if took := time.Since(begun); took > 5*time.Second {
			t.Errorf("it took %v", took)
		}
	})
}

// Who joins over a long line gets as much at a time as a standby in sync, or it would never catch up.
func TestJoinerFarAwayCatchesUpUnderLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNetwork(t, 1, nil)
		defer net.stop()
		a := net.start("a")
		lead(t, a, 1)
		net.slow("a", "c", 20*time.Millisecond)
		var c *node
		payload := make([]byte, 100<<10)
		for i := range 500 {
			if i == 100 {
				c = net.start("c")
			}
			op := received(fmt.Sprint("m", i))
			op.Payload = payload
			commit(t, a, 1, op, cluster.Committed)
			time.Sleep(10 * time.Millisecond)
		}
		if !c.State().InSync {
			t.Error("it does not catch up")
		}
	})
}

// What a snapshot carries beside the messages, the ids that are done, takes its time, too.
func TestJoinerOfALargeWindowCatchesUpUnderLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNetwork(t, 1, func(c *cachesync.Config) { c.Backlog, c.MessageBytes = 20<<10, 2000 })
		defer net.stop()
		a := net.start("a")
		lead(t, a, 1)
		for i := range 10000 {
			op := received(fmt.Sprint("small", i))
			commit(t, a, 1, op, cluster.Committed)
			commit(t, a, 1, done(op.MessageID), cluster.Committed)
		}
		net.slow("a", "c", 5*time.Millisecond)
		begun := time.Now()
		c := net.start("c")
		load(t, a, func() bool { return c.State().InSync || time.Since(begun) > time.Minute })
		if !c.State().InSync {
			t.Error("it never joins")
		}
	})
}

// writers put messages, each waiting for its own, until it is over, and say what each has taken.
func writers(t *testing.T, p *node, number uint64, prefix string, over func() bool) (took []time.Duration) {
	t.Helper()
	var mu sync.Mutex
	var writing sync.WaitGroup
	for w := range 4 {
		writing.Go(func() {
			time.Sleep(time.Duration(w) * 100 * time.Millisecond)
			for i := 0; !over(); i++ {
				before := time.Now()
				if got := <-begin(p, number, received(fmt.Sprint(prefix, w, "-", i))); got.result != cluster.Committed {
					t.Errorf("%+v", got)
				}
				mu.Lock()
				took = append(took, time.Since(before))
				mu.Unlock()
				time.Sleep(10 * time.Millisecond)
			}
		})
	}
	writing.Wait()
	return took
}

// A standby answers every message, each time so late that it is never silent. It is left out when it is behind for longer than
// the lag timeout, stays out while there is work, and is back when it is quick again. The last one is given more time.
func TestSlowStandbyIsLeftOut(t *testing.T) {
	for _, last := range []bool{false, true} {
		t.Run(fmt.Sprint("the last one: ", last), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				net := newNetwork(t, 1, func(c *cachesync.Config) { c.AloneAfter = 5 * time.Second })
				defer net.stop()
				a, c := net.start("a"), net.start("c")
				want := 0
				if !last {
					net.start("b")
					want = 1
				}
				lead(t, a, 1)
				net.slow("a", "c", 1900*time.Millisecond)
				begun := time.Now()
				writers(t, a, 1, "slow", func() bool { return a.State().InSyncStandbys == want || time.Since(begun) > time.Minute })
				switch waited := time.Since(begun); {
				case waited > 20*time.Second:
					t.Fatalf("it is in sync after %v", waited)
				case last && waited < net.config.AloneAfter:
					t.Errorf("the last standby was left out after %v", waited)
				}
				begun = time.Now()
				took := writers(t, a, 1, "quick", func() bool { return time.Since(begun) > 20*time.Second })
				if worst := slices.Max(took); worst > 0 {
					t.Errorf("without it a put took %v", worst)
				}
				net.slow("a", "c", 0)
				time.Sleep(5 * time.Second)
				if s := c.State(); !s.InSync || a.State().InSyncStandbys != want+1 {
					t.Errorf("c says %+v, a %+v", s, a.Status())
				}
			})
		})
	}
}

// A line that carries less than is written for long is not busy with snapshots that come to nothing all the time.
func TestJoinerThatCannotKeepUpIsGivenRests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNetwork(t, 1, func(c *cachesync.Config) { c.Backlog, c.MessageBytes = 20<<10, 2000 })
		defer net.stop()
		a := net.start("a")
		lead(t, a, 1)
		net.slow("a", "c", 200*time.Millisecond)
		c := net.start("c")
		looks, connected := 0, 0
		end := time.Now().Add(5 * time.Minute)
		load(t, a, func() bool {
			looks++
			for _, peer := range a.Status().Peers {
				if peer.ID == "c" && peer.Connected {
					connected++
				}
			}
			return time.Now().After(end)
		})
		if c.State().InSync {
			t.Fatal("the line was quick enough: that shows nothing")
		}
		if share := float64(connected) / float64(looks); share < 0.3 || share > 0.7 {
			t.Errorf("it was given something %.0f %% of the time", 100*share)
		}
	})
}

// What another change follows waits for that, and for the next sign of life if none comes.
func TestMoreTravelsWithTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNetwork(t, 1, nil)
		defer net.stop()
		a, b := net.start("a"), net.start("b")
		lead(t, a, 1)
		synctest.Wait()
		before := b.State().Position
		pending := make(chan cluster.CommitResult, 1)
		ahead := func(id string) {
			t.Helper()
			op := received(id)
			op.More = true
			a.Commit(term(1, "a"), op, false, func(r cluster.CommitResult, _ error) { pending <- r })
			synctest.Wait()
			if now := b.State().Position; now != before || len(pending) > 0 {
				t.Errorf("%s went by itself: the standby is at %v", id, now)
			}
		}
		ahead("m1")
		commit(t, a, 1, received("m2"), cluster.Committed)
		if r := <-pending; r != cluster.Committed {
			t.Error(r)
		}
		before = b.State().Position
		ahead("m3")
		began := time.Now()
		if r := <-pending; r != cluster.Committed || time.Since(began) > net.config.LagTimeout/4 {
			t.Errorf("%v after %v", r, time.Since(began))
		}
	})
}
