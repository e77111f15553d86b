package cli

import (
	"strings"
	"testing"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	failoverv1 "github.com/understudy-ha/understudy/proto/gen/understudy/failover/v1"
)

// TestServersHoldTheRole: with an election on servers of others nothing is said of votes, keys and links between the nodes, and a node that cannot
// use the servers does not count as ready.
func TestServersHoldTheRole(t *testing.T) {
	s := &controlv1.StatusResponse{
		NodeId: "a", Role: failoverv1.Role_ROLE_STANDBY, CanLead: true, Phase: "standing by", PatienceNanos: 5e9,
		Election: &failoverv1.StatusResponse{
			NodeId: "a", Transport: "NATS, not connected", Servers: "the NATS servers", Peers: []*failoverv1.PeerStatus{{NodeId: "b", CanLead: true}},
		},
	}
	text := func() string {
		var status, members strings.Builder
		if err := printStatus(&status, s, true); err != nil {
			t.Fatal(err)
		}
		if err := printMembers(&members, s); err != nil {
			t.Fatal(err)
		}
		return status.String() + members.String()
	}
	sound := text()
	for _, want := range []string{"the servers require no login", "the NATS servers decide who leads, and the nodes do not vote", "ready"} {
		if !strings.Contains(sound, want) {
			t.Errorf("it does not say %q:\n%s", want, sound)
		}
	}
	for _, never := range []string{"failover.", "one way", "LINKS", "CANNOT LEAD"} {
		if strings.Contains(sound, never) {
			t.Errorf("it says %q:\n%s", never, sound)
		}
	}
	s.Election.ServersFault = "no answer"
	if got := text(); !strings.Contains(got, "CANNOT LEAD") {
		t.Errorf("without its servers the node counts as ready:\n%s", got)
	}
}
