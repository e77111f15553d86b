package election_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/failover/election"
)

// TestCrowd: a full list of peers ignores a new node while all are live, and drops the peer that has been silent longest when one is not.
func TestCrowd(t *testing.T) {
	t.Parallel()
	config := election.Config{ID: "a", Boot: 1, Delay: simDelay, Retries: simRetries}
	m := election.New(config)
	hear := func(id string, at time.Duration) (ignored bool) {
		actions := m.Step(election.Received{At: at, Message: &election.Message{From: id, Boot: 1, Sequence: 1, Body: election.Presence{}}})
		return slices.ContainsFunc(actions, func(a election.Action) bool {
			report, ok := a.(election.Report)
			return ok && report.Kind == election.Crowded
		})
	}
	knows := func(id string) bool {
		return slices.ContainsFunc(m.Peers(), func(p election.Peer) bool { return p.ID == id })
	}
	hear("oldest", 0)
	for i := range election.MaxPeers - 1 {
		hear(fmt.Sprint("n", i), time.Millisecond)
	}
	if !hear("new", config.Suspicion()-1) || knows("new") {
		t.Error("a new node has replaced a live peer")
	}
	if hear("new", config.Suspicion()) || !knows("new") || knows("oldest") || len(m.Peers()) != election.MaxPeers {
		t.Errorf("the new node has not replaced the oldest peer: %d peers", len(m.Peers()))
	}
}
