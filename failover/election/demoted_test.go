package election_test

import (
	"testing"
	"time"

	"github.com/understudy-ha/understudy/failover/election"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// TestDemotedBeforeItsHostSpeaks: the last that was heard of the host is from before its promotion. It may have begun to work since, so
// nobody is told that nothing is under way, and nobody is freed, before the host has said so.
func TestDemotedBeforeItsHostSpeaks(t *testing.T) {
	t.Parallel()
	m := election.New(election.Config{ID: "a", Boot: 1, Delay: simDelay, Retries: simRetries})
	m.Step(election.HostChanged{Host: cluster.HostReport{CanLead: true, AtRest: true}})
	now := time.Duration(0)
	for m.State().Role != election.Master {
		now = m.Next()
		m.Step(election.HostChanged{At: now, Host: cluster.HostReport{CanLead: true, AtRest: true}})
	}
	rival := &election.Message{From: "b", Boot: 1, Sequence: 1, Body: election.Heartbeat{Term: cluster.Term{Number: 9, Node: "b"}, Sequence: 1}}
	rival.About = election.About{Role: election.Master, Heard: election.Heard{Term: cluster.Term{Number: 9, Node: "b"}, Sequence: 1}}
	said := 0
	look := func(actions []election.Action) {
		for _, action := range actions {
			if send, ok := action.(election.Send); ok {
				said++
				if a := send.Message.About; a.AtRest || a.CanLead {
					t.Errorf("%v: at rest %v, can lead %v", send, a.AtRest, a.CanLead)
				}
			}
		}
	}
	look(m.Step(election.Received{At: now + time.Millisecond, Message: rival}))
	if m.State().Role != election.Standby || said == 0 {
		t.Fatalf("%+v, %d messages", m.State(), said)
	}
	resigned := false
	for _, action := range m.Step(election.HostChanged{At: now + 2*time.Millisecond, Host: cluster.HostReport{CanLead: true, AtRest: true}}) {
		if send, ok := action.(election.Send); ok {
			resigned = resigned || send.Message.About.AtRest
		}
	}
	if !resigned {
		t.Error("the others do not hear that its host is at rest")
	}
}
