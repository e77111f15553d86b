package cachesync_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// finishedElsewhere collects what a node says that returning ones had finished, as it comes.
func finishedElsewhere(t *testing.T, p *node) (all func() []cachesync.Elsewhere) {
	ctx, cancel := context.WithCancel(t.Context())
	var mu sync.Mutex
	var found []cachesync.Elsewhere
	var watching sync.WaitGroup
	watching.Go(func() {
		if err := p.FinishedElsewhere(ctx, func(e cachesync.Elsewhere) {
			mu.Lock()
			defer mu.Unlock()
			found = append(found, e)
		}); err != nil {
			t.Error(err)
		}
	})
	return func() []cachesync.Elsewhere {
		cancel()
		watching.Wait()
		return found
	}
}

func finishedIDs(finished []ledger.Finished) string {
	var ids []string
	for _, f := range finished {
		ids = append(ids, f.MessageID)
	}
	slices.Sort(ids)
	return strings.Join(ids, " ")
}

func done(id string) cluster.Op      { return cluster.Op{Kind: cluster.OpDone, MessageID: id} }
func producing(id string) cluster.Op { return cluster.Op{Kind: cluster.OpProducing, MessageID: id} }

// A master is cut off, goes on alone and finishes what both sides had in flight, and more. When it is back the new master
// learns which messages those are, each by what it is there.
func TestReturningNodeSaysWhatItHasFinished(t *testing.T) {
	for _, disk := range []bool{false, true} {
		t.Run(fmt.Sprint("on disk: ", disk), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				net := newNetwork(t, 1, nil)
				defer net.stop()
				if disk {
					net.disks["a"] = newDisk()
				}
				a, b, c := net.start("a"), net.start("b"), net.start("c")
				lead(t, a, 1)
				for _, id := range []string{"below", "open", "producing", "held", "twice", "again", "kept"} {
					commit(t, a, 1, received(id), cluster.Committed)
				}
				commit(t, a, 1, producing("producing"), cluster.Committed)
				commit(t, a, 1, done("below"), cluster.Committed)
				net.cut("a", "b")
				net.cut("a", "c")
				time.Sleep(3 * time.Second)
				commit(t, a, 1, received("alone"), cluster.Committed)
				for _, id := range []string{"open", "producing", "held", "twice", "again", "alone"} {
					commit(t, a, 1, done(id), cluster.Committed)
				}
				if !disk {
					lead(t, b, 2)
				} else {
					net.kill(a) // it was alone, and comes back when others lead
					lead(t, b, 2)
				}
				commit(t, b, 2, cluster.Op{Kind: cluster.OpHeld, MessageID: "held", Reason: "its source has it no more"}, cluster.Committed)
				commit(t, b, 2, done("twice"), cluster.Committed)
				commit(t, b, 2, done("kept"), cluster.Committed)
				reports, taken := finishedElsewhere(t, b), adoptions(t, b)
				net.heal()
				if disk {
					a = net.start("a")
				}
				time.Sleep(3 * time.Second)
				if got := taken(); len(got) > 0 {
					t.Errorf("taken over: %v", ids(got))
				}
				all := reports()
				if len(all) != 1 || all[0].Peer != "a" {
					t.Fatalf("told %+v", all)
				}
				e := all[0]
				if got, want := finishedIDs(e.InFlight), "again held open producing"; got != want {
					t.Errorf("in flight: %s, want %s", got, want)
				}
				if got := finishedIDs(e.Twice); got != "twice" || e.TwiceCount != 1 || e.Unknown != 1 {
					t.Errorf("twice: %s, %+v", got, e)
				}
				for _, f := range e.InFlight {
					if f.Position.Term != term(1, "a") || f.Position.Index == 0 || f.UnixMilli == 0 {
						t.Errorf("%+v", f)
					}
				}
				// It is for the host to see to those in flight; what is not known is done before.
				commit(t, b, 2, received("alone"), cluster.DoneBefore)
				for _, id := range []string{"again", "held", "open", "producing"} {
					commit(t, b, 2, done(id), cluster.Committed)
				}
				time.Sleep(time.Second)
				for _, p := range []*node{a, b, c} {
					if s := p.State(); !s.InSync || s.Position != b.State().Position || len(p.Table().Entries) > 0 {
						t.Errorf("%s says %+v and holds %v", p.id, s, ids(p.Table().Entries))
					}
				}
				lead(t, c, 3)
				commit(t, c, 3, received("alone"), cluster.DoneBefore)
			})
		})
	}
}

// A message that has come again since it was finished is a new one; so is one that only the returning node has in flight.
func TestMessageThatHasComeAgainIsNotFinished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNetwork(t, 1, func(c *cachesync.Config) { c.Limits.DedupeTime = time.Minute })
		defer net.stop()
		net.disks["a"] = newDisk()
		a, b := net.start("a"), net.start("b")
		lead(t, a, 1)
		commit(t, a, 1, received("m"), cluster.Committed)
		net.kill(b)
		commit(t, a, 1, done("m"), cluster.Committed)
		now := time.Now().Add(2 * time.Minute)
		commit(t, a, 1, cluster.Op{Kind: cluster.OpReceived, MessageID: "m", Time: now}, cluster.Committed)
		net.kill(a)
		b = net.start("b")
		lead(t, b, 2)
		reports, taken := finishedElsewhere(t, b), adoptions(t, b)
		net.start("a")
		time.Sleep(time.Second)
		if got := ids(taken()); !slices.Equal(got, []string{"m"}) {
			t.Errorf("taken over: %v", got)
		}
		if all := reports(); len(all) > 0 {
			t.Errorf("told %+v", all)
		}
	})
}

// What was finished so long ago that its id may be used anew is not the message that has come with it since: dropping that
// one would lose it.
func TestNewMessageWithAnOldIDIsNotFinished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNetwork(t, 1, func(c *cachesync.Config) { c.Limits.DedupeTime = time.Minute })
		defer net.stop()
		net.disks["a"] = newDisk()
		a := net.start("a")
		lead(t, a, 1)
		for _, id := range []string{"reused", "repeated"} {
			commit(t, a, 1, received(id), cluster.Committed)
			commit(t, a, 1, done(id), cluster.Committed)
		}
		net.kill(a)
		b := net.start("b")
		lead(t, b, 2)
		commit(t, b, 2, received("repeated"), cluster.Committed)
		time.Sleep(2 * time.Minute)
		commit(t, b, 2, received("reused"), cluster.Committed)
		reports := finishedElsewhere(t, b)
		net.start("a")
		time.Sleep(time.Second)
		if all := reports(); len(all) != 1 || finishedIDs(all[0].InFlight) != "repeated" {
			t.Errorf("told %+v", all)
		}
		for _, e := range b.Table().Entries {
			if e.FinishedElsewhere != (e.MessageID == "repeated") {
				t.Errorf("%+v", e)
			}
		}
	})
}

// A node comes back whose clock was days ahead. What its messages say of the time makes nobody forget what is done.
func TestReturningNodesClockDoesNotEmptyTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNetwork(t, 1, nil)
		defer net.stop()
		net.disks["a"] = newDisk()
		a := net.start("a")
		lead(t, a, 1)
		ahead := received("ahead")
		ahead.Time = time.Now().Add(48 * time.Hour)
		commit(t, a, 1, ahead, cluster.Committed)
		net.kill(a)
		b := net.start("b")
		lead(t, b, 2)
		commit(t, b, 2, received("m"), cluster.Committed)
		commit(t, b, 2, done("m"), cluster.Committed)
		taken := adoptions(t, b)
		net.start("a")
		time.Sleep(time.Second)
		if got := ids(taken()); !slices.Equal(got, []string{"ahead"}) {
			t.Errorf("taken over %v", got)
		}
		commit(t, b, 2, received("m"), cluster.DoneBefore)
	})
}

// The line breaks before the returning node has the new table: what it has said is not said again, and what was done because
// of it does not look like a message that was finished twice.
func TestFinishedIsToldOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNetwork(t, 1, nil)
		defer net.stop()
		a, b, c := net.start("a"), net.start("b"), net.start("c")
		lead(t, a, 1)
		commit(t, a, 1, received("m"), cluster.Committed)
		net.cut("a", "b")
		net.cut("a", "c")
		time.Sleep(3 * time.Second)
		commit(t, a, 1, done("m"), cluster.Committed)
		lead(t, b, 2)
		// So large a table that the snapshot takes a while, and is broken again and again.
		for i := range 40 {
			big := received(fmt.Sprint("big", i))
			big.Payload = make([]byte, 300<<10)
			commit(t, b, 2, big, cluster.Committed)
		}
		reports := finishedElsewhere(t, b)
		net.slow("b", "a", 20*time.Millisecond)
		net.heal()
		pulls := 0
		var outcomes []<-chan outcome
		for range 40 {
			time.Sleep(100 * time.Millisecond)
			net.mu.Lock()
			first := net.pulls > pulls
			pulls = net.pulls
			net.mu.Unlock()
			if first {
				outcomes = append(outcomes, begin(b, 2, done("m")))
				time.Sleep(50 * time.Millisecond)
				net.reset()
			}
			if pulls >= 3 {
				break
			}
		}
		if pulls < 2 {
			t.Fatalf("it was asked %d times: that shows nothing", pulls)
		}
		for _, o := range outcomes {
			<-o // the first one is done, the others are no more
		}
		time.Sleep(10 * time.Second)
		all := reports()
		if len(all) != 1 || finishedIDs(all[0].InFlight) != "m" || all[0].TwiceCount > 0 {
			t.Errorf("told %+v", all)
		}
		for _, p := range []*node{a, c} {
			if s := p.State(); !s.InSync || s.Position != b.State().Position {
				t.Errorf("%s says %+v, b %+v", p.id, s, b.State())
			}
		}
	})
}

// A node that was alone for long must not push everything out of the window that was finished elsewhere meanwhile.
func TestWindowKeepsMostOfItsOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const window = 100
		net := newNetwork(t, 1, func(c *cachesync.Config) { c.Limits.DedupeCount = window })
		defer net.stop()
		net.disks["a"] = newDisk()
		a := net.start("a")
		lead(t, a, 1)
		finish := func(p *node, number uint64, prefix string) {
			for i := range window {
				id := fmt.Sprint(prefix, i)
				commit(t, p, number, received(id), cluster.Committed)
				commit(t, p, number, done(id), cluster.Committed)
			}
		}
		finish(a, 1, "alone")
		net.kill(a)
		b := net.start("b")
		lead(t, b, 2)
		finish(b, 2, "own")
		reports := finishedElsewhere(t, b)
		net.start("a")
		time.Sleep(3 * time.Second)
		if all := reports(); len(all) != 1 || all[0].Unknown != window {
			t.Errorf("told %+v", all)
		}
		for id, want := range map[string]cluster.CommitResult{
			"own0": cluster.Committed, "own25": cluster.DoneBefore, "own99": cluster.DoneBefore,
			"alone74": cluster.Committed, "alone75": cluster.DoneBefore, "alone99": cluster.DoneBefore,
		} {
			commit(t, b, 2, received(id), want)
		}
	})
}

// The master that has learnt of it dies before its host has seen to that. The next one knows all the same, and does not take
// what was seen to for a message that two nodes have finished.
func TestFinishedElsewhereOutlivesTheMaster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNetwork(t, 1, nil)
		defer net.stop()
		net.disks["a"] = newDisk()
		a, b, c := net.start("a"), net.start("b"), net.start("c")
		lead(t, a, 1)
		commit(t, a, 1, received("m"), cluster.Committed)
		commit(t, a, 1, received("other"), cluster.Committed)
		net.cut("a", "b")
		net.cut("a", "c")
		time.Sleep(3 * time.Second)
		commit(t, a, 1, done("m"), cluster.Committed)
		lead(t, b, 2)
		old := net.disks["a"].copy()
		net.heal()
		time.Sleep(time.Second)
		net.kill(b)
		taken := lead(t, c, 3)
		for _, e := range taken.Entries {
			if e.FinishedElsewhere != (e.MessageID == "m") {
				t.Errorf("%+v", e)
			}
		}
		if got := ids(taken.Entries); !slices.Equal(got, []string{"m", "other"}) {
			t.Errorf("taken over %v", got)
		}
		commit(t, c, 3, done("m"), cluster.Committed)
		// a comes back once more with what it had when it came back first.
		net.kill(a)
		net.disks["a"] = old
		reports := finishedElsewhere(t, c)
		net.start("a")
		time.Sleep(2 * time.Second)
		if all := reports(); len(all) > 0 {
			t.Errorf("told %+v", all)
		}
		commit(t, c, 3, received("m"), cluster.DoneBefore)
	})
}

// A master that was cut off is elected again, and another node has led meanwhile: it takes that one's table, and keeps what
// only it has, as if it had come back to it.
func TestNewMasterKeepsWhatOnlyItHeld(t *testing.T) {
	for _, disk := range []bool{false, true} {
		t.Run(fmt.Sprint("on disk: ", disk), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				net := newNetwork(t, 1, nil)
				defer net.stop()
				if disk {
					net.disks["a"] = newDisk()
				}
				a, b, c := net.start("a"), net.start("b"), net.start("c")
				lead(t, a, 1)
				for _, id := range []string{"open", "twice"} {
					commit(t, a, 1, received(id), cluster.Committed)
				}
				net.cut("a", "b")
				net.cut("a", "c")
				time.Sleep(3 * time.Second)
				commit(t, a, 1, received("alone"), cluster.Committed)
				commit(t, a, 1, producing("alone"), cluster.Committed)
				commit(t, a, 1, received("unknown"), cluster.Committed)
				for _, id := range []string{"open", "twice", "unknown"} {
					commit(t, a, 1, done(id), cluster.Committed)
				}
				lead(t, b, 2)
				commit(t, b, 2, done("twice"), cluster.Committed)
				commit(t, b, 2, received("theirs"), cluster.Committed)
				net.kill(b)
				net.heal()
				taken := lead(t, a, 3)
				if got := ids(taken.Entries); !slices.Equal(got, []string{"alone", "open", "theirs"}) || taken.TakenFrom != "c" {
					t.Errorf("taken over %v from %s", got, taken.TakenFrom)
				}
				for _, e := range taken.Entries {
					if e.FinishedElsewhere != (e.MessageID == "open") || e.PossibleDuplicate != (e.MessageID == "alone") {
						t.Errorf("%+v", e)
					}
				}
				commit(t, a, 3, received("unknown"), cluster.DoneBefore)
				commit(t, a, 3, received("twice"), cluster.DoneBefore)
				time.Sleep(time.Second)
				if s := c.State(); !s.InSync || s.Position != a.State().Position {
					t.Errorf("c says %+v, a %+v", s, a.State())
				}
			})
		})
	}
}

// What a returning node has finished may be more than the backlog holds, and nobody else may write meanwhile.
func TestReturningNodeHasFinishedMoreThanTheBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNetwork(t, 1, func(c *cachesync.Config) { c.Backlog = 1000 })
		defer net.stop()
		net.disks["a"], net.disks["b"] = newDisk(), newDisk()
		a := net.start("a")
		lead(t, a, 1)
		const messages = 100
		for i := range messages {
			commit(t, a, 1, received(fmt.Sprint("m", i)), cluster.Committed)
			commit(t, a, 1, done(fmt.Sprint("m", i)), cluster.Committed)
		}
		net.kill(a)
		b := net.start("b")
		lead(t, b, 2)
		reports := finishedElsewhere(t, b)
		a = net.start("a")
		time.Sleep(10 * time.Second)
		if all := reports(); len(all) != 1 || all[0].Unknown != messages {
			t.Errorf("told %+v", all)
		}
		if s := a.State(); !s.InSync || s.Position != b.State().Position {
			t.Errorf("a says %+v, b %+v", s, b.State())
		}
	})
}

// A master may not go on without a standby, which is silent and has more to take than the backlog holds. A node comes back in its
// place, and has to be asked for what only it has first.
func TestReturningNodeTakesThePlaceOfASilentOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNetwork(t, 1, func(c *cachesync.Config) { c.Alone, c.Backlog = cachesync.Wait, 1000 })
		defer net.stop()
		net.disks["a"] = newDisk()
		a, b := net.start("a"), net.start("b")
		net.start("c")
		lead(t, a, 1)
		commit(t, a, 1, received("m"), cluster.Committed)
		net.cut("a", "b")
		net.cut("a", "c")
		tail := begin(a, 1, received("tail"))
		time.Sleep(time.Second)
		net.kill(a)
		<-tail
		net.heal()
		lead(t, b, 2)
		commit(t, b, 2, transientMemo(), cluster.Committed) // or the tail is not adopted
		net.cut("b", "c")
		large := received("large")
		large.Payload = make([]byte, 2000)
		put := begin(b, 2, large)
		time.Sleep(time.Minute)
		net.start("a")
		time.Sleep(time.Minute)
		select {
		case o := <-put:
			if got := ids(b.Table().Entries); o.result != cluster.Committed || !slices.Equal(got, []string{"large", "m", "tail", transientMemo().MessageID}) {
				t.Errorf("%+v, in flight are %v", o, got)
			}
		default:
			t.Errorf("b waits for ever: %+v", b.Status())
			b.Follow()
			<-put
		}
	})
}
