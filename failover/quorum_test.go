package failover_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/failover"
	"github.com/understudy-ha/understudy/failover/election"
	"github.com/understudy-ha/understudy/failover/memnet"
)

func quorumOf(n int) func(*failover.Config) {
	return func(cfg *failover.Config) { cfg.Members, cfg.Evidence = n, false }
}

// voters starts nodes of a cluster with a quorum.
func voters(t *testing.T, network *memnet.Network, ids ...string) map[string]*member {
	t.Helper()
	members := map[string]*member{}
	for _, id := range ids {
		members[id] = joinSet(t, network, id, &memoryStore{}, &lines{}, nil, quorumOf(len(ids)))
	}
	return members
}

// TestQuorum: of a cluster in two parts the minority's master may not work, before the majority has another one.
func TestQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		network.SetFaults(memnet.Faults{Delay: time.Millisecond})
		members := voters(t, network, "a", "b", "c")
		pass(3 * delay)
		c := members["c"]
		state, err := c.Report(t.Context(), ready())
		if err != nil || state.Role != election.Master || state.Valid <= 2*delay || state.Valid > 4*delay {
			t.Fatalf("c: %+v, %v; want a master with a lease of less than delay × retries", state, err)
		}
		status, err := c.Status(t.Context())
		if err != nil || status.Quorum == nil || !slices.Equal(status.Quorum.Voters.IDs, []string{"a", "b", "c"}) || status.Lease <= 0 {
			t.Errorf("status %+v, %v", status, err)
		}
		network.Cut("c", "a")
		network.Cut("a", "c")
		network.Cut("c", "b")
		network.Cut("b", "c")
		for range 45 {
			pass(delay / 10)
			state, err := c.Report(t.Context(), ready())
			if err != nil {
				t.Fatal(err)
			}
			if b := mustState(members["b"]); b.Role == election.Master && state.Valid > 0 {
				t.Fatalf("b leads while c may work for %v", state.Valid)
			}
		}
		if members["b"].role() != election.Master {
			t.Error("the majority has no master")
		}
		network.Heal()
		pass(3 * delay)
		if c.role() != election.Standby || members["b"].role() != election.Master {
			t.Errorf("after the network was mended b is %v, c is %v", members["b"].role(), c.role())
		}
	})
}

// TestVotePersists: a voter whose disk is full grants nothing, and what it has granted it knows after a restart.
func TestVotePersists(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		members := voters(t, network, "a", "b", "c")
		pass(3 * delay)
		for _, id := range []string{"a", "b", "c"} {
			if saved, _ := members[id].store.Load(); saved.Vote.Granted.Node != "c" || !saved.Vote.Voters.Counts(id, saved.Vote.Disk) || !saved.Vote.Voters.Settled {
				t.Errorf("%s has on its disk: %+v", id, saved.Vote)
			}
		}
		members["a"].store.fail(errors.New("disk full"))
		if err := members["c"].stop(); err != nil {
			t.Fatal(err)
		}
		pass(12 * delay)
		if members["b"].role() == election.Master {
			t.Error("b leads with its own vote and that of a, which could not keep it")
		}
		members["a"].store.fail(nil)
		pass(4 * delay)
		if members["b"].role() != election.Master {
			t.Error("nobody leads although a can write again")
		}
	})
}

// TestReplaceMember: a node that has lost its disk votes again when the operator admits it anew.
func TestReplaceMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		members := voters(t, network, "a", "b", "c")
		pass(3 * delay)
		if err := members["a"].stop(); err != nil {
			t.Fatal(err)
		}
		a := joinSet(t, network, "a", &memoryStore{}, &lines{}, nil, quorumOf(3))
		pass(3 * delay)
		status, err := a.Status(t.Context())
		if err != nil || status.Quorum.Voter || !strings.Contains(status.Quorum.Withheld, "lost its vote file") {
			t.Errorf("a: %+v, %v", status.Quorum, err)
		}
		// The others know it, too, and the master says it.
		abstaining := func(id string) map[string]string {
			status, err := members[id].Status(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			return status.Quorum.Abstaining
		}
		for _, id := range []string{"b", "c"} {
			if got := abstaining(id); len(got) != 1 || !strings.Contains(got["a"], "members replace a a") {
				t.Errorf("%s takes for voters that do not vote: %v", id, got)
			}
			if said, leads := strings.Count(members[id].log.messages(), "does not vote"), id == "c"; said > 1 || leads != (said == 1) {
				t.Errorf("%s says it %d times", id, said)
			}
		}
		if _, err := members["b"].ChangeMembers(t.Context(), "a", "a"); err == nil || !strings.Contains(err.Error(), "does not lead") {
			t.Errorf("asked on a standby: %v", err)
		}
		if _, err := members["c"].ChangeMembers(t.Context(), "x", ""); err == nil || !strings.Contains(err.Error(), "not a voter") {
			t.Errorf("removed a stranger: %v", err)
		}
		list, err := members["c"].ChangeMembers(t.Context(), "a", "a")
		if err != nil || !slices.Equal(list, []string{"a", "b", "c"}) {
			t.Fatalf("voters %v, %v", list, err)
		}
		pass(delay)
		if status, err := a.Status(t.Context()); err != nil || !status.Quorum.Voter {
			t.Errorf("a is still no voter: %+v, %v", status.Quorum, err)
		}
		if b, c := abstaining("b"), abstaining("c"); len(b)+len(c) > 0 {
			t.Errorf("a votes again, but for the others it does not: %v, %v", b, c)
		}
		pass(4 * delay)
		if err := members["c"].stop(); err != nil {
			t.Fatal(err)
		}
		pass(7 * delay)
		if members["b"].role() != election.Master {
			t.Error("a and b are a majority, and b does not lead")
		}
	})
}

// TestReplaceChecksFirst: nobody loses the vote for a node that cannot take it over, and a replacement that was left half done
// can be finished.
func TestReplaceChecksFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		members := voters(t, network, "a", "b", "c")
		pass(3 * delay)
		joinSet(t, network, "w", &memoryStore{}, &lines{}, nil, func(cfg *failover.Config) { quorumOf(3)(cfg); cfg.Observer = true })
		joinSet(t, network, "d", &memoryStore{}, &lines{}, nil, quorumOf(3))
		pass(3 * delay)
		c := members["c"]
		want := func(ids ...string) {
			t.Helper()
			if status, err := c.Status(t.Context()); err != nil || !slices.Equal(status.Quorum.Voters.IDs, ids) {
				t.Errorf("the voters are %v, %v; want %v", status.Quorum.Voters.IDs, err, ids)
			}
		}
		for _, test := range []struct{ old, next, why string }{
			{"a", "typo", "typo is unreachable"}, {"a", "w", "w only observes"}, {"a", "b", "b votes already"}, {"typo", "d", "typo is not a voter"},
			{"c", "d", "hand over first"},
		} {
			if list, err := c.ChangeMembers(t.Context(), test.old, test.next); err == nil || !strings.Contains(err.Error(), test.why) {
				t.Errorf("replace %s %s: %v, %v; want an error with %q", test.old, test.next, list, err, test.why)
			}
			want("a", "b", "c")
		}
		// Here it is left half done: d does not hear of its chance.
		if _, err := c.ChangeMembers(t.Context(), "a", ""); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			list, err := c.ChangeMembers(t.Context(), "a", "d")
			if err != nil || !slices.Equal(list, []string{"b", "c", "d"}) {
				t.Errorf("repeated: %v, %v", list, err)
			}
		}
		want("b", "c", "d")
	})
}

// TestChangeKeepsMajority: with one of three voters gone only that one can be removed; without another the two left would be no
// majority, and all work would stand still.
func TestChangeKeepsMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		members := voters(t, network, "a", "b", "c")
		pass(3 * delay)
		if err := members["a"].stop(); err != nil {
			t.Fatal(err)
		}
		pass(5 * delay)
		if list, err := members["c"].ChangeMembers(t.Context(), "b", ""); err == nil || !strings.Contains(err.Error(), "members of [a c] would be no majority") {
			t.Errorf("remove b: %v, %v", list, err)
		}
		if list, err := members["c"].ChangeMembers(t.Context(), "a", ""); err != nil || !slices.Equal(list, []string{"b", "c"}) {
			t.Errorf("remove a: %v, %v", list, err)
		}
		if members["c"].role() != election.Master {
			t.Errorf("c: %+v", mustState(members["c"]))
		}
	})
}

// TestAddVoterBesideADeadOne: the new voter makes the majority greater, and has acknowledged nothing yet. The master works on in
// its term.
func TestAddVoterBesideADeadOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		members := voters(t, network, "a", "b", "c")
		pass(3 * delay)
		joinSet(t, network, "d", &memoryStore{}, &lines{}, nil, quorumOf(3))
		if err := members["a"].stop(); err != nil {
			t.Fatal(err)
		}
		pass(9 * delay)
		c := members["c"]
		before := mustState(c)
		list, err := c.ChangeMembers(t.Context(), "", "d")
		if err != nil || !slices.Equal(list, []string{"a", "b", "c", "d"}) {
			t.Errorf("add d: %v, %v", list, err)
		}
		pass(2 * delay)
		if now := mustState(c); now.Term != before.Term || strings.Contains(c.log.messages(), "no majority") {
			t.Errorf("c leads in term %v, before in %v:\n%s", now.Term, before.Term, c.log.messages())
		}
	})
}

// TestReplaceLeftHalfDone: when the new voter goes at the wrong moment the error says who votes now.
func TestReplaceLeftHalfDone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		members := voters(t, network, "a", "b", "c")
		pass(3 * delay)
		joinSet(t, network, "d", &memoryStore{}, &lines{}, nil, quorumOf(3))
		pass(3 * delay)
		for _, id := range []string{"a", "b", "c"} {
			network.Cut(id, "d") // It is heard, and hears nothing.
		}
		list, err := members["c"].ChangeMembers(t.Context(), "a", "d")
		if err == nil || !strings.Contains(err.Error(), "d has not received") || !strings.Contains(err.Error(), "a votes no more: the voters are [b c]") {
			t.Errorf("%v, %v", list, err)
		}
		network.Heal()
		pass(2 * delay)
		if list, err := members["c"].ChangeMembers(t.Context(), "a", "d"); err != nil || !slices.Equal(list, []string{"b", "c", "d"}) {
			t.Errorf("repeated: %v, %v", list, err)
		}
	})
}

// TestChangeNeedsMajority: a master that is alone cannot change the voters, and says so when the caller's time is over.
func TestChangeNeedsMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		members := voters(t, network, "a", "b", "c")
		pass(3 * delay)
		for _, id := range []string{"a", "b"} {
			network.Cut("c", id)
			network.Cut(id, "c")
		}
		ctx, cancel := context.WithTimeout(t.Context(), delay)
		defer cancel()
		if list, err := members["c"].ChangeMembers(ctx, "a", ""); err == nil || !strings.Contains(err.Error(), "no majority") {
			t.Errorf("voters %v, %v", list, err)
		}
	})
}

// TestPause: nobody is promoted until it is revoked, whoever is restarted meanwhile.
func TestPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		a := join(t, network, "a", &memoryStore{}, &lines{})
		b := join(t, network, "b", &memoryStore{}, &lines{})
		pass(3 * delay)
		if err := a.Pause(t.Context(), true); err != nil {
			t.Fatal(err)
		}
		pass(2 * delay)
		if err := b.stop(); err != nil {
			t.Fatal(err)
		}
		if err := a.stop(); err != nil {
			t.Fatal(err)
		}
		a = join(t, network, "a", a.store, &lines{})
		pass(10 * delay)
		status, err := a.Status(t.Context())
		if err != nil || status.State.Role == election.Master || !status.Pause.On || status.Pause.Node != "a" {
			t.Errorf("paused: %+v, %v", status, err)
		}
		if err := a.Pause(t.Context(), false); err != nil {
			t.Fatal(err)
		}
		pass(delay)
		if a.role() != election.Master {
			t.Errorf("resumed: %+v", mustState(a))
		}
	})
}

// TestPauseNotSaved: who pauses the cluster hears that the node could not save it; the cluster is paused all the same.
func TestPauseNotSaved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		a := join(t, network, "a", &memoryStore{}, &lines{})
		b := join(t, network, "b", &memoryStore{}, &lines{})
		pass(3 * delay)
		a.store.fail(errors.New("disk full"))
		if err := a.Pause(t.Context(), true); err == nil || !strings.Contains(err.Error(), "disk full") {
			t.Errorf("paused with a full disk: %v", err)
		}
		pass(2 * delay)
		if status, err := b.Status(t.Context()); err != nil || !status.Pause.On {
			t.Errorf("b: %+v, %v", status.Pause, err)
		}
		a.store.fail(nil)
		if err := a.Pause(t.Context(), true); err != nil {
			t.Errorf("repeated: %v", err)
		}
		if saved, _ := a.store.Load(); !saved.Pause.On {
			t.Error("not saved")
		}
	})
}

// TestTakeoverIsTold: the new master can say what each part of the takeover has cost.
func TestTakeoverIsTold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		network.SetFaults(memnet.Faults{Delay: time.Millisecond})
		a := join(t, network, "a", &memoryStore{}, &lines{})
		b := join(t, network, "b", &memoryStore{}, &lines{})
		pass(3 * delay)
		if err := b.stop(); err != nil {
			t.Fatal(err)
		}
		pass(6 * delay)
		told := mustState(a).Takeover
		if told == nil || told.Cause != election.Silence || told.After.Node != "b" || told.Detection < 4*delay || told.Detection > 5*delay ||
			told.Wait > delay || told.Claim <= 0 || told.Claim > delay {
			t.Errorf("takeover %+v", told)
		}
	})
}

// TestPauseIsTold: every node says in its log that somebody has paused the cluster, and that it is over, each time.
func TestPauseIsTold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		a := join(t, network, "a", &memoryStore{}, &lines{})
		b := join(t, network, "b", &memoryStore{}, &lines{})
		pass(3 * delay)
		for range 3 {
			for _, on := range []bool{true, false} {
				if err := a.Pause(t.Context(), on); err != nil {
					t.Fatal(err)
				}
				pass(2 * delay)
			}
		}
		log := b.log.messages()
		for _, told := range []string{"promotions are paused", "the pause has ended"} {
			if n := strings.Count(log, told); n != 3 {
				t.Errorf("%q is told %d times in 3:\n%s", told, n, log)
			}
		}
	})
}
