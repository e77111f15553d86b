package cachesync_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/internal/cluster"
	reunionmemo "github.com/understudy-ha/understudy/internal/cluster/reunion"
)

// arbitrating returns a network whose nodes set Config.Arbitrates, unless that is the broken rule.
func arbitrating(t *testing.T, seed uint64, arbitrates bool) *network {
	return newNetwork(t, seed, func(c *cachesync.Config) {
		c.Arbitrates, c.LagTimeout, c.AloneAfter = arbitrates, time.Second, 2*time.Second
	})
}

// admit starts a node, and ends its isolation.
func (n *network) admit(id string) *node {
	p := n.start(id)
	p.SetBarred(cachesync.Barred{})
	return p
}

func noteOp(id, text string) cluster.Op {
	return cluster.Op{Kind: cluster.OpReceived, MessageID: id, Payload: []byte(text)}
}

// meeting lets a continue the work while b, which is empty or outdated, leads a higher term without messages. It returns what is violated
// after they have met, or "".
func meeting(t *testing.T, seed uint64, arbitrates bool) (violation string) {
	synctest.Test(t, func(t *testing.T) {
		random := rand.New(rand.NewPCG(seed, 9))
		net := arbitrating(t, seed, arbitrates)
		defer net.stop()
		net.delay = time.Duration(1+random.IntN(20)) * time.Millisecond
		net.disks["a"], net.disks["b"] = newDisk(), newDisk()
		a, b := net.admit("a"), net.admit("b")
		if random.IntN(2) == 0 {
			net.cut("a", "b") // b stays empty
		}
		lead(t, a, 1)
		for i := range random.IntN(3) {
			commit(t, a, 1, received(fmt.Sprint("shared", i)), cluster.Committed)
		}
		net.cut("a", "b")
		commit(t, a, 1, noteOp("position", "of a"), cluster.Committed)
		commit(t, a, 1, received("continued"), cluster.Committed)
		if random.IntN(2) == 0 {
			commit(t, a, 1, cluster.Op{Kind: cluster.OpDone, MessageID: "continued"}, cluster.Committed)
		}
		lead(t, b, 2)
		commit(t, b, 2, noteOp("position", "of b"), cluster.Committed)
		commit(t, b, 2, noteOp("only b", "adopted"), cluster.Committed)
		switch random.IntN(3) {
		case 0:
			a.Follow()
		case 1:
			net.kill(a)
			a = net.admit("a")
		}
		net.heal()
		time.Sleep(time.Duration(3+random.IntN(5)) * time.Second)
		next, reported := []*node{a, b}[random.IntN(2)], b.Status().OutrankedBy
		b.Follow()
		lead(t, next, 3)
		time.Sleep(5 * time.Second)
		switch {
		case string(a.Payload("position")) != "of a" || string(b.Payload("position")) != "of a":
			violation = "the table that has continued the work was replaced"
		case string(a.Payload("only b")) != "adopted":
			violation = "an entry of the other table is lost"
		case reported != "a" || !slices.Equal(next.Status().Outranked, []cluster.Term{term(2, "b")}):
			violation = fmt.Sprintf("the hosts are told %q and %v", reported, next.Status().Outranked)
		case a.State().Position != b.State().Position || !a.State().InSync || !b.State().InSync:
			violation = fmt.Sprintf("the nodes end with %+v and %+v", a.State(), b.State())
		}
	})
	return violation
}

func TestSimulatePrecedence(t *testing.T) {
	for seed := uint64(1); seed <= seedCount(); seed++ {
		if violation := meeting(t, seed, true); violation != "" {
			t.Fatalf("seed %d: %s", seed, violation)
		}
	}
	if violation := meeting(t, 1, false); violation != "the table that has continued the work was replaced" {
		t.Errorf("without the rule: %q", violation)
	}
}

func TestHigherTermKeepsItsTable(t *testing.T) {
	for name, diverge := range map[string]func(t *testing.T, net *network, a, b *node){
		"both have worked": func(t *testing.T, _ *network, a, b *node) {
			commit(t, a, 1, received("of a"), cluster.Committed)
			lead(t, b, 2)
			commit(t, b, 2, received("of b"), cluster.Committed)
		},
		"the old master has crashed before a commit": func(t *testing.T, net *network, a, b *node) {
			a.Commit(term(1, a.id), received("of a"), false, nil)
			time.Sleep(500 * time.Millisecond)
			net.kill(a)
			lead(t, b, 2)
			if net.admit("a").Payload("of a") == nil {
				t.Fatal("the change has not reached the disk")
			}
		},
		"the work is older than the dedupe window": func(t *testing.T, net *network, a, b *node) {
			old := received("of a")
			old.Time = time.Now().Add(-net.config.Limits.DedupeTime)
			commit(t, a, 1, old, cluster.Committed)
			lead(t, b, 2)
		},
		"the new master does not resign": func(t *testing.T, net *network, a, b *node) {
			commit(t, a, 1, received("of a"), cluster.Committed)
			lead(t, b, 2)
			net.heal()
			time.Sleep(15 * time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				net := arbitrating(t, 1, true)
				defer net.stop()
				net.disks["a"] = newDisk()
				a, b := net.admit("a"), net.admit("b")
				lead(t, a, 1)
				commit(t, a, 1, received("shared"), cluster.Committed)
				net.cut("a", "b")
				diverge(t, net, a, b)
				net.heal()
				time.Sleep(5 * time.Second)
				if s := b.Status(); s.OutrankedBy != "" || s.State.InSyncStandbys != 1 {
					t.Errorf("got %+v", s)
				}
			})
		})
	}
}

// visit runs a cluster beside a stranger that leads higher terms, and returns what is violated, or "". Only one side needs to ignore the other.
func visit(t *testing.T, seed uint64, ignored bool) (violation string) {
	synctest.Test(t, func(t *testing.T) {
		random := rand.New(rand.NewPCG(seed, 5))
		net := arbitrating(t, seed, true)
		defer net.stop()
		net.delay = time.Duration(1+random.IntN(20)) * time.Millisecond
		a, b, stranger := net.admit("a"), net.admit("b"), net.start("x")
		if !ignored {
			stranger.SetBarred(cachesync.Barred{})
		} else if random.IntN(2) == 0 {
			a.SetBarred(cachesync.Barred{Foreign: []string{"x"}})
			b.SetBarred(cachesync.Barred{Foreign: []string{"x"}})
			stranger.SetBarred(cachesync.Barred{})
		}
		lead(t, a, 1)
		for number := range uint64(5) {
			a.Commit(term(1, a.id), received(fmt.Sprint("order", number)), false, nil)
			if _, err := stranger.Lead(t.Context(), term(2+number, "x")); err == nil {
				stranger.Commit(term(2+number, stranger.id), received(fmt.Sprint("test", number)), false, nil)
			}
			time.Sleep(time.Duration(random.Int64N(int64(3 * time.Second))))
		}
		time.Sleep(time.Second)
		net.kill(a)
		time.Sleep(1500 * time.Millisecond) // b now derives its state from the reports of the other nodes
		if s := b.Status(); !s.State.InSync || s.State.Position.Term != term(1, "a") || s.Entries != 5 || stranger.Status().Entries != 5 {
			violation = fmt.Sprintf("the standby has %+v, and the stranger %+v", s, stranger.Status())
		}
	})
	return violation
}

func TestSimulateStranger(t *testing.T) {
	for seed := uint64(1); seed <= seedCount(); seed++ {
		if violation := visit(t, seed, true); violation != "" {
			t.Fatalf("seed %d: %s", seed, violation)
		}
	}
	if visit(t, 1, false) == "" {
		t.Error("a stranger that is admitted is not noticed")
	}
}

func TestReunionIsReportedAfterAllEvidence(t *testing.T) {
	for name, test := range map[string]struct {
		// meanwhile runs while b is cut off from a and c, before it leads.
		meanwhile func(t *testing.T, net *network, a, c *node)
		// evidence is the end of the memo's payload, or empty without a memo.
		evidence string
	}{
		"all return":                     {func(*testing.T, *network, *node, *node) {}, "1\n"},
		"a member of the set is missing": {func(_ *testing.T, net *network, _, c *node) { net.kill(c) }, ""},
		"the master has lost its table":  {func(_ *testing.T, net *network, a, _ *node) { net.kill(a); net.admit("a") }, ""},
		"another master has led":         {func(t *testing.T, _ *network, _, c *node) { lead(t, c, 2) }, "2\n"},
		"it has recorded a doubt": {func(t *testing.T, _ *network, _, c *node) {
			lead(t, c, 2)
			commit(t, c, 2, cluster.Op{Kind: cluster.OpStepped, MessageID: reunionmemo.Doubt, Step: "written", Payload: []byte("lost")}, cluster.Committed)
		}, "2\nlost"},
		"it is missing": {func(t *testing.T, net *network, _, c *node) { lead(t, c, 2); net.kill(c) }, ""},
		"two have led separately": {func(t *testing.T, net *network, a, c *node) {
			net.cut("a", "c")
			lead(t, a, 2)
			lead(t, c, 3)
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				net := arbitrating(t, 1, true)
				defer net.stop()
				a, b, c := net.admit("a"), net.admit("b"), net.admit("c")
				lead(t, a, 1)
				commit(t, a, 1, noteOp(reunionmemo.Doubt, "none"), cluster.Committed)
				net.cut("a", "b")
				net.cut("b", "c")
				commit(t, a, 1, noteOp("counter", "2"), cluster.Committed)
				time.Sleep(5 * time.Second)
				test.meanwhile(t, net, a, c)
				lead(t, b, 4)
				var reported []string
				ctx, stop := context.WithTimeout(t.Context(), time.Minute)
				defer stop()
				net.heal()
				_ = b.Adopted(ctx, func(entries []cluster.Entry) {
					for _, e := range entries {
						reported = append(reported, e.MessageID+" "+string(e.Payload))
					}
				})
				want := []string{"counter 2"}
				if test.evidence != "" {
					want = append(want, reunionmemo.Memo+" 4:b\n"+test.evidence)
				}
				if !slices.Equal(reported, want) {
					t.Errorf("got %q, want %q", reported, want)
				}
			})
		})
	}
}
