package elector

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/plugins/contract/contracttest"
	"github.com/understudy-ha/understudy/profiler"
)

func quietly() *slog.Logger { return slog.New(slog.DiscardHandler) }

var adapterStart = profiler.Joinpoint{Kind: profiler.KindAdapter, ID: "orders", Transition: profiler.TransitionStart}

// startNode starts a node whose clock runs at a rate of its own.
func startNode(t *testing.T, m *memory, id string, rate float64, properties ...string) *contracttest.Candidate {
	t.Helper()
	origin := time.Now()
	clock := func() time.Duration { return time.Hour + time.Duration(float64(time.Since(origin))*rate) }
	c := contracttest.StartCandidate(t, Plugin(m.engine(), "test", quietly(), clock), clock, id, properties...)
	c.BeWatched(&m.hosts)
	return c
}

// TestElection is what every election has to pass.
func TestElection(t *testing.T) {
	contracttest.RunElection(t, synctest.Test, func(t *testing.T) contracttest.Cluster {
		m := newMemory()
		return contracttest.Cluster{
			Start: func(id string, properties ...string) *contracttest.Candidate {
				return startNode(t, m, id, 1, properties...)
			},
			Silence: 5 * time.Second, Crash: 200 * time.Millisecond,
			Keep: func() func() {
				kept := m.state()
				return func() { m.restart(kept) }
			},
		}
	})
}

// TestTakeovers: what each way to lose a master costs, and that the best standby follows.
func TestTakeovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemory()
		a, b, c := startNode(t, m, "a", 1), startNode(t, m, "b", 1, "failover.priority=5"), startNode(t, m, "c", 1)
		all := []*contracttest.Candidate{a, b, c}
		defer func() {
			for _, n := range all {
				n.Stop()
			}
		}()
		first, took := contracttest.Await(t, 20*time.Second, all)
		if first != b || took < 5*time.Second || took > 6*time.Second {
			t.Errorf("%s leads after %s, want b after the time to live", first.ID, took)
		}
		time.Sleep(10 * time.Second)
		if err := b.Agent.Before(t.Context(), adapterStart); err != nil {
			t.Error(err)
		}
		status, err := b.Failover.Status(t.Context())
		if err != nil || len(status.Peers) != 2 || status.Peers[0].NodeID != "c" || !status.Peers[0].CanLead || status.Peers[0].MasterID != "b" || status.Peers[0].Age > 2*time.Second ||
			len(status.Peers[0].Hears) != 2 {
			t.Errorf("status %+v, %v", status, err)
		}

		// A named successor, although it is not the best.
		if err := b.Resign(t.Context(), "a"); err != nil {
			t.Fatal(err)
		}
		next, took := contracttest.Await(t, 20*time.Second, all, b)
		if next != a || took > 100*time.Millisecond {
			t.Errorf("%s leads %s after the resignation, want a at once", next.ID, took)
		}
		if r := a.Role(); r.Takeover == nil || r.Takeover.After.Node != "b" || !r.Takeover.After.Less(r.Term) || !strings.Contains(r.Takeover.Cause, "given the role up") {
			t.Errorf("takeover %+v of %+v", r.Takeover, r)
		}

		// The better mirror comes before the priority.
		b.Say(func(r *contract.HostReport) { r.MirrorInSync = false })
		time.Sleep(2 * time.Second)
		if err := a.Resign(t.Context(), ""); err != nil {
			t.Fatal(err)
		}
		if next, took = contracttest.Await(t, 20*time.Second, all, a); next != c || took > 100*time.Millisecond {
			t.Errorf("%s leads %s after the resignation, want c at once", next.ID, took)
		}

		// A master that is cut off costs the rest of its lease.
		time.Sleep(10 * time.Second)
		m.link(c).set(func(l *link) { l.cut = true })
		if next, took = contracttest.Await(t, 20*time.Second, all, c); next == c || took < 3*time.Second || took > 6*time.Second {
			t.Errorf("%s leads %s after the cut", next.ID, took)
		}
		if status, err := next.Failover.Status(t.Context()); err != nil || slices.ContainsFunc(status.Peers, func(p contract.ElectionPeer) bool { return p.Role == contract.RoleMaster && !p.Replaced }) {
			t.Errorf("%s leads, and another node as well: %+v, %v", next.ID, status.Peers, err)
		}
		m.link(c).set(func(l *link) { l.cut = false })
		time.Sleep(10 * time.Second)
		if r := c.Role(); r.Role != contract.RoleStandby || r.MasterID != next.ID {
			t.Errorf("the old master is told %+v", r)
		}
	})
}

// TestSettingsAreCompared: the status names what should be the same on all nodes, and not what is only written in another way.
func TestSettingsAreCompared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemory()
		a, b := startNode(t, m, "a", 1, "failover.delay=1s"), startNode(t, m, "b", 1, "failover.unclean=TRUE", "failover.priority=5")
		defer b.Stop()
		defer a.Stop()
		time.Sleep(10 * time.Second)
		status, err := a.Failover.Status(t.Context())
		want := []contract.Difference{{Setting: "failover.unclean", There: "true", Here: "false"}}
		if err != nil || len(status.Peers) != 1 || !slices.Equal(status.Peers[0].Differences, want) {
			t.Errorf("%+v, %v; want %v", status.Peers, err, want)
		}
	})
}

// TestHostStandsStill: a plugin does not renew the lease of a host that says nothing, and a host that wakes up does not find its gate open.
func TestHostStandsStill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemory()
		a, b := startNode(t, m, "a", 1), startNode(t, m, "b", 1)
		defer b.Stop()
		defer a.Stop()
		all := []*contracttest.Candidate{a, b}
		first, _ := contracttest.Await(t, 20*time.Second, all)
		first.StandStill(true)
		next, took := contracttest.Await(t, 20*time.Second, all, first)
		if took > 9*time.Second {
			t.Errorf("%s has taken over after %s", next.ID, took)
		}
		first.StandStill(false)
		for range 1000 {
			contracttest.Working(t, all...)
			time.Sleep(10 * time.Millisecond)
		}
		if r := first.Role(); r.Role != contract.RoleStandby || r.MasterID != next.ID {
			t.Errorf("the old master is told %+v", r)
		}
	})
}

// TestDeadProcess: the death of the master's process costs no lease, also if its plugin has written to the key once more.
func TestDeadProcess(t *testing.T) {
	for _, moment := range []time.Duration{0, time.Millisecond, 30 * time.Millisecond} {
		for _, beats := range []time.Duration{0, 995 * time.Millisecond} { // Until the next renewal, or almost.
			synctest.Test(t, func(t *testing.T) {
				m := newMemory()
				a, b, c := startNode(t, m, "a", 1), startNode(t, m, "b", 1), startNode(t, m, "c", 1)
				all := []*contracttest.Candidate{a, b, c}
				first, _ := contracttest.Await(t, 20*time.Second, all)
				time.Sleep(3*time.Second + beats)
				before := first.Role().Term
				began := time.Now()
				first.Die(moment)
				next, _ := contracttest.Await(t, 20*time.Second, all, first)
				if took := time.Since(began); next != b || took > 200*time.Millisecond {
					t.Errorf("%s has taken over from %s after %s, want b at once", next.ID, first.ID, took)
				}
				if r := next.Role(); !strings.Contains(r.Takeover.Cause, "the process of c is gone") || !before.Less(r.Term) {
					t.Errorf("%+v, %+v", r, r.Takeover)
				}
			})
		}
	}
}

// TestFeignedDeath: a master whose connections are ended on the way keeps the role, although the others find it dead.
func TestFeignedDeath(t *testing.T) {
	for _, inOrder := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			m := newMemory()
			all := []*contracttest.Candidate{startNode(t, m, "a", 1), startNode(t, m, "b", 1), startNode(t, m, "c", 1)}
			first, _ := contracttest.Await(t, 20*time.Second, all)
			time.Sleep(3 * time.Second)
			term := first.Role().Term
			first.SeemDead(inOrder)
			for range 1000 {
				if works := contracttest.Working(t, all...); works != first || works.Role().Term != term {
					t.Fatalf("%+v works, want %s", works, first.ID)
				}
				time.Sleep(10 * time.Millisecond)
			}
		})
	}
}

// TestForgottenMirrors: when all members of the last in-sync set were restarted and say that they have lost what they had, one of them leads. As
// long as one is missing, it is waited for, unless the operator allows that messages are lost.
func TestForgottenMirrors(t *testing.T) {
	for _, unclean := range []string{"false", "true"} {
		synctest.Test(t, func(t *testing.T) {
			m := newMemory()
			ids := []string{"a", "b", "c"}
			var all []*contracttest.Candidate
			start := func(id string) {
				n := startNode(t, m, id, 1, "failover.unclean="+unclean)
				n.Say(func(r *contract.HostReport) { r.MirrorKnown, r.MirrorInSync = true, false })
				all = append(all, n)
			}
			for _, id := range ids {
				start(id)
			}
			first, _ := contracttest.Await(t, 20*time.Second, all)
			set := contract.InSyncSet{Term: first.Role().Term, Version: 1, Members: ids}
			first.Say(func(r *contract.HostReport) { r.Set = set })
			time.Sleep(time.Second)
			if r := first.Role(); !r.Records || r.Recorded != 1 {
				t.Fatalf("the set is not recorded: %+v", r)
			}
			for _, n := range all {
				n.Die(0)
			}
			all = nil
			start("a")
			start("b")
			time.Sleep(20 * time.Second)
			works := contracttest.Working(t, all...)
			if leads := works != nil; leads != (unclean == "true") {
				t.Errorf("failover.unclean=%s, c is missing, and a node leads: %v; %s", unclean, leads, all[0].Role().Reason)
			}
			start("c")
			contracttest.Await(t, 20*time.Second, all)
		})
	}
}

// TestMirrorOnServers: an in-sync set of earlier mirrors does not keep a node from leading whose mirror is kept by servers.
func TestMirrorOnServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemory()
		a := startNode(t, m, "a", 1)
		contracttest.Await(t, 20*time.Second, []*contracttest.Candidate{a})
		set := contract.InSyncSet{Term: a.Role().Term, Version: 1, Members: []string{"a"}}
		a.Say(func(r *contract.HostReport) { r.Set, r.MirrorKnown = set, true })
		time.Sleep(2 * time.Second)
		a.Die(0)
		b := startNode(t, m, "b", 1)
		b.Say(func(r *contract.HostReport) { r.MirrorKnown, r.MirrorInSync = true, true })
		contracttest.Await(t, 20*time.Second, []*contracttest.Candidate{b})
	})
}

// TestMissingRights: nodes that may not do what they need to know each other elect a master all the same, and the log says what is missing. It does
// not while all goes well, nor when the servers are away.
func TestMissingRights(t *testing.T) {
	for method, want := range map[string]string{"": "", "Put": "it cannot write its own key", "Watch": "it cannot watch the keys"} {
		synctest.Test(t, func(t *testing.T) {
			m, clock := newMemory(), func() time.Duration { return time.Hour + time.Duration(time.Now().UnixNano()) }
			var all []*contracttest.Candidate
			var log bytes.Buffer
			for _, id := range []string{"a", "b"} {
				to := slog.New(slog.DiscardHandler)
				if id == "a" {
					to = slog.New(slog.NewTextHandler(&log, nil))
				}
				all = append(all, contracttest.StartCandidate(t, Plugin(m.engine(), "test", to, clock), clock, id))
				m.link(all[len(all)-1]).set(func(l *link) { l.refused = []string{method} })
			}
			contracttest.Await(t, 20*time.Second, all)
			time.Sleep(20 * time.Second)
			m.mu.Lock()
			m.away = true
			m.mu.Unlock()
			time.Sleep(20 * time.Second)
			m.restart(nil)
			time.Sleep(20 * time.Second)
			for _, n := range all {
				n.Stop()
			}
			if got := strings.Count(log.String(), "the others"); !strings.Contains(log.String(), want) || (got > 0) != (want != "") {
				t.Errorf("%q is refused, and the log says:\n%s", method, log.String())
			}
		})
	}
}

// TestOwnKeyRefused: a node that may not write its own key claims the role again after a claim has failed.
func TestOwnKeyRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemory()
		a := startNode(t, m, "a", 1)
		defer a.Stop()
		m.link(a).set(func(l *link) { l.refused = []string{"Put", "Replace"} })
		time.Sleep(20 * time.Second)
		m.link(a).set(func(l *link) { l.refused = []string{"Put"} })
		contracttest.Await(t, 20*time.Second, []*contracttest.Candidate{a})
	})
}

// TestTwins: two nodes have one id, after a copy of the data folder. One works, and the log of each says so. A node that was started again has no
// twin.
func TestTwins(t *testing.T) {
	for _, other := range []string{"a", "b"} {
		synctest.Test(t, func(t *testing.T) {
			m, clock := newMemory(), func() time.Duration { return time.Hour + time.Duration(time.Now().UnixNano()) }
			var log bytes.Buffer
			to := slog.New(slog.NewTextHandler(&log, nil))
			start := func(id string) *contracttest.Candidate {
				return contracttest.StartCandidate(t, Plugin(m.engine(), "test", to, clock), clock, id)
			}
			first := start("a")
			time.Sleep(10 * time.Second)
			first.Die(0)
			all := []*contracttest.Candidate{start("a"), start(other)}
			works, _ := contracttest.Await(t, 20*time.Second, all)
			time.Sleep(10 * time.Second)
			if now := contracttest.Working(t, all...); now != works {
				t.Error("another one works")
			}
			works.Die(0)
			contracttest.Await(t, 20*time.Second, all, works)
			for _, n := range all {
				n.Stop()
			}
			want := 0
			if other == "a" {
				want = 2
			}
			if got := strings.Count(log.String(), "uses the same id"); got != want {
				t.Errorf("with a and %s the log names a twin %d times, want %d:\n%s", other, got, want, log.String())
			}
		})
	}
}

// TestUnsaidPause: a pause that could not be said, as its command has reported, does not come later.
func TestUnsaidPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemory()
		a := startNode(t, m, "a", 1)
		defer a.Stop()
		contracttest.Await(t, 20*time.Second, []*contracttest.Candidate{a})
		m.link(a).set(func(l *link) { l.cut = true })
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := a.Failover.Pause(ctx, true); err == nil {
			t.Fatal("it was said without a server")
		}
		m.link(a).set(func(l *link) { l.cut = false })
		time.Sleep(10 * time.Second)
		if s, err := a.Failover.Status(t.Context()); err != nil || s.Paused {
			t.Errorf("paused: %v, %v", s.Paused, err)
		}
	})
}

// TestMasterThatCannotWork: its report frees the role, once the host knows of its promotion.
func TestMasterThatCannotWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemory()
		a, b := startNode(t, m, "a", 1), startNode(t, m, "b", 1)
		defer b.Stop()
		defer a.Stop()
		all := []*contracttest.Candidate{a, b}
		first, _ := contracttest.Await(t, 20*time.Second, all)
		first.Say(func(r *contract.HostReport) { r.CanLead, r.Reason = false, "no disk" })
		if next, took := contracttest.Await(t, 20*time.Second, all, first); took > time.Second {
			t.Errorf("%s has taken over after %s", next.ID, took)
		}
	})
}

// TestServersAway: no takeover while no server answers, nor for that when they are back. The gate is shut in between.
func TestServersAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemory()
		a, b := startNode(t, m, "a", 1), startNode(t, m, "b", 1)
		defer b.Stop()
		defer a.Stop()
		all := []*contracttest.Candidate{a, b}
		first, _ := contracttest.Await(t, 20*time.Second, all)
		term := first.Role().Term
		m.mu.Lock()
		m.away = true
		m.mu.Unlock()
		time.Sleep(9 * time.Second)
		if works := contracttest.Working(t, all...); works != nil {
			t.Errorf("%s works without a lease", works.ID)
		}
		if r := first.Role(); r.Role != contract.RoleMaster || r.Valid != 0 || !strings.Contains(r.Reason, "no answer") {
			t.Errorf("the master is told %+v", r)
		}
		m.restart(nil)
		if again, took := contracttest.Await(t, 20*time.Second, all); again != first || again.Role().Term != term || took > 2*time.Second {
			t.Errorf("%s works in term %s, %s after the servers are back; want %s in term %s", again.ID, again.Role().Term, took, first.ID, term)
		}
	})
}

// TestLostBucket: the terms go on where they were, as far as any node knows them.
func TestLostBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemory()
		a := startNode(t, m, "a", 1)
		defer a.Stop()
		a.Say(func(r *contract.HostReport) { r.Mirror.Term = contract.Term{Number: 4711, Node: "x"} })
		contracttest.Await(t, 20*time.Second, []*contracttest.Candidate{a})
		before := a.Role().Term
		if before.Number <= 4711 {
			t.Errorf("term %s, and the mirror knows 4711", before)
		}
		m.restart(map[string]Entry{})
		time.Sleep(10 * time.Second)
		contracttest.Await(t, 30*time.Second, []*contracttest.Candidate{a})
		if after := a.Role().Term; !before.Less(after) {
			t.Errorf("term %s after %s", after, before)
		}
	})
}

// schedules is how many series of faults are drawn.
func schedules() uint64 {
	if testing.Short() {
		return 3
	}
	return 5
}

// TestNeverTwoOpenGates has three nodes, whose clocks run apart by as much as is allowed, go through faults that are drawn.
func TestNeverTwoOpenGates(t *testing.T) {
	for seed := range schedules() {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { faults(t, newMemory(), rand.New(rand.NewPCG(seed, 0)), false) })
		})
	}
}

// TestServerWithOldData: a server that has forgotten what it had confirmed, with no other fault at that time, does not make a second master.
func TestServerWithOldData(t *testing.T) {
	for seed := range schedules() {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { faults(t, newMemory(), rand.New(rand.NewPCG(seed, 1)), true) })
		})
	}
}

// faults draws faults of nodes, networks and servers; or, with forgets, has the server forget, and masters resign.
func faults(t *testing.T, m *memory, random *rand.Rand, forgets bool) {
	t.Helper()
	rates := []float64{0.95, 1, 1.05}
	var all []*contracttest.Candidate
	for i, rate := range rates {
		all = append(all, startNode(t, m, string(rune('a'+i)), rate))
	}
	highest := map[uint64]string{}
	live := func(d time.Duration) {
		for began := time.Now(); time.Since(began) < d; time.Sleep(10 * time.Millisecond) {
			if works := contracttest.Working(t, all...); works != nil {
				term := works.Role().Term
				if by := highest[term.Number]; by != "" && by != term.Node {
					t.Fatalf("%s and %s have had term %d", by, term.Node, term.Number)
				}
				highest[term.Number] = term.Node
			}
		}
	}
	live(8 * time.Second)
	kept := m.state()
	sound := true // No fault is left.
	for range 40 {
		i := random.IntN(len(all))
		if works := contracttest.Working(t, all...); works != nil && random.IntN(2) == 0 {
			i = slices.Index(all, works)
		}
		n := all[i]
		lasts := time.Duration(random.Int64N(int64(12 * time.Second)))
		fault := random.IntN(8)
		if forgets {
			fault = 7 + random.IntN(3)
		}
		switch fault {
		case 0:
			m.link(n).set(func(l *link) { l.cut = true })
		case 1:
			m.link(n).set(func(l *link) { l.dropsAnswers = true })
		case 2:
			m.link(n).set(func(l *link) { l.delay = time.Duration(random.Int64N(int64(time.Second))) })
		case 3:
			n.StandStill(true)
		case 4:
			m.mu.Lock()
			m.away = true
			m.mu.Unlock()
		case 5: // The process dies, its plugin somewhat later, and the node is started again, soon or late.
			died, later := make(chan struct{}), time.Duration(random.Int64N(int64(100*time.Millisecond)))
			go func() {
				defer close(died)
				n.Die(later)
			}()
			live(lasts / time.Duration(1+random.IntN(100)))
			<-died
			all[i] = startNode(t, m, n.ID, rates[i])
		case 6: // Its death is feigned. Together with a fault that keeps the master from objecting this would cost the promise.
			if sound {
				live(time.Second) // The servers may have been away, and the master does not see the key again yet.
				n.SeemDead(random.IntN(2) == 0)
				live(time.Second)
			}
		case 7:
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			_ = n.Resign(ctx, "") // It may not be said in time.
			cancel()
		case 8:
			kept = m.state()
		case 9:
			m.restart(kept)
		}
		live(lasts)
		if sound = random.IntN(3) > 0; sound { // else the next fault comes on top
			for _, n := range all {
				m.link(n).set(func(l *link) { l.cut, l.dropsAnswers, l.delay = false, false, time.Millisecond })
				n.StandStill(false)
			}
			m.restart(nil)
			live(lasts / 2)
		}
	}
	for _, n := range all {
		m.link(n).set(func(l *link) { l.cut, l.dropsAnswers, l.delay = false, false, time.Millisecond })
		n.StandStill(false)
	}
	m.restart(nil)
	live(25 * time.Second)
	if contracttest.Working(t, all...) == nil {
		t.Errorf("nobody works after all faults are mended: %+v", all[0].Role())
	}
}
