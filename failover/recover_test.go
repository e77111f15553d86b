package failover_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/understudy-ha/understudy/failover"
	"github.com/understudy-ha/understudy/failover/election"
	"github.com/understudy-ha/understudy/failover/election/quorum"
	"github.com/understudy-ha/understudy/failover/memnet"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// TestRecover: of three voters two are lost for good. The third leads when it has been told so, and whoever comes back, lost or
// not, is no voter until it is admitted.
func TestRecover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		members := stoppedVoters(t, network, "a", "b", "c")
		disk := openStore(t, filepath.Join(t.TempDir(), "failover"))
		saved, _ := members["a"].store.Load()
		if err := disk.SaveVote(saved.Vote); err != nil {
			t.Fatal(err)
		}
		for _, test := range []struct {
			lost, why string
		}{{"c", "are a majority"}, {"b typo", "typo is not a voter"}, {"a b c", "none would be left"}} {
			if _, err := disk.RecoverAs(failover.Survivor{WideTerms: true}, strings.Fields(test.lost)); err == nil || !strings.Contains(err.Error(), test.why) {
				t.Errorf("%+v: %v", test, err)
			}
		}
		recovery, err := disk.Recover([]string{"b", "c"})
		if err != nil || !slices.Equal(recovery.After, []string{"a"}) {
			t.Fatalf("%+v, %v", recovery, err)
		}
		if now, _ := disk.Load(); len(now.Vote.Voters.IDs) != 3 {
			t.Error("it was written before Save")
		}
		if err := recovery.Save(); err != nil {
			t.Fatal(err)
		}
		store := &memoryStore{}
		if store.saved, err = disk.Load(); err != nil || store.saved.Term >= 1<<31 {
			t.Fatal(store.saved.Term, err)
		}
		a := joinSet(t, network, "a", store, &lines{}, nil, quorumOf(3))
		pass(6 * delay)
		if a.role() != election.Master {
			t.Fatalf("a: %+v", mustState(a))
		}
		b := joinSet(t, network, "b", members["b"].store, &lines{}, nil, quorumOf(3))
		pass(6 * delay)
		if status, err := b.Status(t.Context()); err != nil || status.Quorum.Voter || !slices.Equal(status.Quorum.Voters.IDs, []string{"a"}) {
			t.Errorf("b: %+v, %v", status.Quorum, err)
		}
		if list, err := a.ChangeMembers(t.Context(), "", "b"); err != nil || !slices.Equal(list, []string{"a", "b"}) {
			t.Errorf("add b: %v, %v", list, err)
		}
	})
}

// TestRecoverWithoutVoters: there is nothing to recover where no vote was ever cast.
func TestRecoverWithoutVoters(t *testing.T) {
	t.Parallel()
	if _, err := openStore(t, t.TempDir()).RecoverAs(failover.Survivor{WideTerms: true}, []string{"b"}); err == nil || !strings.Contains(err.Error(), "has no list of voters") {
		t.Error(err)
	}
}

// TestRecoverBesideLowerTerms: the new list is of a later term than the other survivor has ever heard of. When that one leads its
// term must be later still, or no change of the voters could take the place of the list.
func TestRecoverBesideLowerTerms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		members := stoppedVoters(t, network, "a", "b", "c", "d", "e")
		saved, _ := members["a"].store.Load()
		saved.Term += 7 // claims that failed
		store := recovered(t, saved, "c", "d", "e")
		joinSet(t, network, "a", store, &lines{}, nil, func(cfg *failover.Config) { quorumOf(5)(cfg); cfg.Witness = true })
		pass(5 * delay)
		b := joinSet(t, network, "b", members["b"].store, &lines{}, nil, quorumOf(5))
		pass(9 * delay)
		if b.role() != election.Master {
			t.Fatalf("b: %+v", mustState(b))
		}
		joinSet(t, network, "A", &memoryStore{}, &lines{}, nil, quorumOf(5))
		pass(2 * delay)
		ctx, cancel := context.WithTimeout(t.Context(), 20*delay)
		defer cancel()
		if list, err := b.ChangeMembers(ctx, "", "A"); err != nil || !slices.Equal(list, []string{"A", "a", "b"}) {
			t.Errorf("add A in term %v: %v, %v", mustState(b).Term, list, err)
		}
	})
}

// TestRecoverOnSurvivorThatWasAway: b has a list that was made long after a was heard last. The one that a has now takes its place all the same.
func TestRecoverOnSurvivorThatWasAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		members := stoppedVoters(t, network, "a", "b", "c", "d", "e")
		saved, _ := members["a"].store.Load()
		members["b"].store.saved.Vote.Voters.Stamp = quorum.Stamp{Number: 400, Count: 2}
		a := joinSet(t, network, "a", recovered(t, saved, "c", "d", "e"), &lines{}, nil, quorumOf(5))
		pass(5 * delay)
		b := joinSet(t, network, "b", members["b"].store, &lines{}, nil, quorumOf(5))
		pass(15 * delay)
		if a.role() != election.Master && b.role() != election.Master {
			t.Errorf("nobody leads: a: %s; b: %s", mustState(a).Reason, mustState(b).Reason)
		}
	})
}

// stoppedVoters are members that have enrolled each other, and were stopped then.
func stoppedVoters(t *testing.T, network *memnet.Network, ids ...string) map[string]*member {
	t.Helper()
	members := voters(t, network, ids...)
	pass(3 * delay)
	for _, m := range members {
		if err := m.stop(); err != nil {
			t.Fatal(err)
		}
	}
	return members
}

// recovered is what a survivor has on its disk after 'members recover'.
func recovered(t *testing.T, saved failover.Saved, lost ...string) *memoryStore {
	t.Helper()
	disk := openStore(t, filepath.Join(t.TempDir(), "failover"))
	if err := errors.Join(disk.SaveVote(saved.Vote), disk.SaveTerm(saved.Term, saved.Boot)); err != nil {
		t.Fatal(err)
	}
	recovery, err := disk.RecoverAs(failover.Survivor{WideTerms: true}, lost)
	if err != nil {
		t.Fatal(err)
	}
	if err := recovery.Save(); err != nil {
		t.Fatal(err)
	}
	store := &memoryStore{}
	if store.saved, err = disk.Load(); err != nil {
		t.Fatal(err)
	}
	return store
}

// TestRecoverWithoutMirrors: the last in-sync set that was recorded had two of the lost ones, or one of them and a node whose mirror was
// in memory. The other survivor, whose disk nobody has changed, does not wait for them either.
func TestRecoverWithoutMirrors(t *testing.T) {
	for _, inSync := range [][]string{{"c", "d"}, {"a", "c"}, {"b", "c"}} {
		synctest.Test(t, func(t *testing.T) {
			network := memnet.New(1)
			members := voters(t, network, "a", "b", "c", "d", "e")
			pass(3 * delay)
			for _, m := range members {
				if err := m.stop(); err != nil {
					t.Fatal(err)
				}
			}
			set := cluster.InSyncSet{Term: cluster.Term{Number: 1, Node: "c"}, Version: 3, Members: inSync}
			members["a"].store.saved.Vote.Set, members["b"].store.saved.Vote.Set = set, set
			saved, _ := members["a"].store.Load()
			store := recovered(t, saved, "c", "d", "e")
			survivor := func(id string, store *memoryStore) *member {
				m := joinSet(t, network, id, store, &lines{}, nil, func(cfg *failover.Config) { quorumOf(5)(cfg); cfg.Unclean = false })
				m.mu.Lock()
				m.host = cluster.HostReport{CanLead: true, AtRest: true, MirrorKnown: true}
				m.mu.Unlock()
				return m
			}
			a, b := survivor("a", store), survivor("b", members["b"].store)
			pass(20 * delay)
			if a.role() != election.Master && b.role() != election.Master {
				t.Errorf("in sync were %v: nobody leads: a: %s; b: %s", inSync, mustState(a).Reason, mustState(b).Reason)
			}
		})
	}
}

// TestRecoverBesideTheOldMajority: b and c were not lost. They have elected a master and paused the cluster when they meet a.
func TestRecoverBesideTheOldMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		members := stoppedVoters(t, network, "a", "b", "c")
		b := joinSet(t, network, "b", members["b"].store, &lines{}, nil, quorumOf(3))
		c := joinSet(t, network, "c", members["c"].store, &lines{}, nil, quorumOf(3))
		pass(10 * delay)
		if err := b.Pause(t.Context(), true); err != nil {
			t.Fatal(err)
		}
		a := joinSet(t, network, "a", recovered(t, members["a"].store.saved, "b", "c"), &lines{}, nil, quorumOf(3))
		pass(10 * delay)
		if s, err := a.Status(t.Context()); err != nil || s.State.Role != election.Master || s.Pause.On || len(s.Peers) > 0 {
			t.Errorf("a: %+v, %v", s, err)
		}
		for _, old := range []*member{b, c} {
			if s := mustState(old); s.Role == election.Master || !strings.Contains(s.Reason, "has been removed") {
				t.Errorf("%+v", s)
			}
		}
	})
}

// TestRecoverOwnName: nodes that have all discarded their votes can leave the quorum, or form a new one.
func TestRecoverOwnName(t *testing.T) {
	for _, size := range []int{0, 2} {
		synctest.Test(t, func(t *testing.T) {
			network := memnet.New(1)
			members := stoppedVoters(t, network, "a", "b", "c")
			a := joinSet(t, network, "a", recovered(t, members["a"].store.saved, "a"), &lines{}, nil, quorumOf(size))
			b := joinSet(t, network, "b", recovered(t, members["b"].store.saved, "b"), &lines{}, nil, quorumOf(size))
			pass(10 * delay)
			if (a.role() == election.Master) == (b.role() == election.Master) {
				t.Errorf("%d voters: a: %s; b: %s", size, mustState(a).Reason, mustState(b).Reason)
			}
		})
	}
}

func TestRecoverResetsDamagedFilesAndKeepsTheTerm(t *testing.T) {
	dir := t.TempDir()
	disk := openStore(t, dir)
	damage := func(name string) error { return os.WriteFile(filepath.Join(dir, name), []byte("{"), 0o600) }
	if err := errors.Join(disk.SaveTerm(7, 2), damage("vote"), damage("pause"), damage("boots")); err != nil {
		t.Fatal(err)
	}
	if _, err := disk.RecoverAs(failover.Survivor{WideTerms: true}, []string{"b", "c"}); err == nil || !strings.Contains(err.Error(), "members recover ID") {
		t.Errorf("a recovery of the majority: %v", err)
	}
	recovery, err := disk.RecoverAs(failover.Survivor{WideTerms: true}, []string{"a"})
	if err == nil {
		err = recovery.Save()
	}
	if saved, failure := disk.Load(); err != nil || failure != nil || saved.Term != 7 || saved.Boot != 2 {
		t.Errorf("%+v, %v, %v", saved, err, failure)
	}
}

func TestRecoverOnALoneWitnessWaitsForNoMirror(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		vote := stoppedVoters(t, memnet.New(1), "a", "b", "w")["w"].store.saved.Vote
		vote.Set = cluster.InSyncSet{Term: cluster.Term{Number: 1, Node: "a"}, Version: 3, Members: []string{"a"}, Before: []string{"a", "b"}}
		disk := openStore(t, t.TempDir())
		if err := disk.SaveVote(vote); err != nil {
			t.Fatal(err)
		}
		recovery, err := disk.RecoverAs(failover.Survivor{WideTerms: true, Witness: true}, []string{"a", "b"})
		if err != nil {
			t.Fatal(err)
		}
		if err := recovery.Save(); err != nil {
			t.Fatal(err)
		}
		saved, err := disk.Load()
		if v := saved.Vote; err != nil || len(v.Set.Members)+len(v.Set.Before)+len(v.Roster.Removed) > 0 {
			t.Errorf("%+v, %v", v, err)
		}
	})
}

// The set of the lost master alone had not taken effect, so the survivor may have every commit. An empty set would let any node lead.
func TestRecoverFallsBackToThePreviousSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		vote := stoppedVoters(t, memnet.New(1), "a", "b", "c")["c"].store.saved.Vote
		vote.Set = cluster.InSyncSet{Term: cluster.Term{Number: 1, Node: "a"}, Version: 3, Members: []string{"a"}, Before: []string{"a", "c"}}
		disk := openStore(t, t.TempDir())
		if err := disk.SaveVote(vote); err != nil {
			t.Fatal(err)
		}
		recovery, err := disk.RecoverAs(failover.Survivor{WideTerms: true}, []string{"a", "b"})
		if err != nil {
			t.Fatal(err)
		}
		if err := recovery.Save(); err != nil {
			t.Fatal(err)
		}
		if saved, err := disk.Load(); err != nil || !slices.Equal(saved.Vote.Set.Members, []string{"c"}) {
			t.Errorf("set %v, error %v; want the member c", saved.Vote.Set, err)
		}
	})
}
