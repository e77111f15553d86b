package cli

import (
	"strings"
	"testing"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	failoverv1 "github.com/understudy-ha/understudy/proto/gen/understudy/failover/v1"
)

// TestMatrixOfSilentPeers: the pings of an Interlok cluster do not say whom their sender hears, so that nobody is deaf for that.
// Elsewhere a node that says it hears nobody is.
func TestMatrixOfSilentPeers(t *testing.T) {
	for transport, want := range map[string]string{
		"interlok, multicast 224.0.0.4:4446 on lo": "\nLINKS  a  b      c\na      .  300ms  400ms\nb      ?  .      ?\nc      ?  ?      .\n",
		"multicast 230.0.0.1:2710 on lo": "\nLINKS  a  b        c\na      .  300ms !  400ms !\nb      -  .        -\nc      -  -        .\n" +
			"! one way: a receives from b, but b does not receive from a\n! one way: a receives from c, but c does not receive from a\n",
	} {
		var out strings.Builder
		printMatrix(&out, &controlv1.StatusResponse{NodeId: "a", PatienceNanos: 5000 * ms, Election: &failoverv1.StatusResponse{
			Transport: transport, Peers: []*failoverv1.PeerStatus{{NodeId: "b", AgeNanos: 300 * ms}, {NodeId: "c", AgeNanos: 400 * ms}},
		}}, true)
		if out.String() != want {
			t.Errorf("%s: %s\nwant%s", transport, &out, want)
		}
	}
}

// TestMatrixOfADeadPeer: b has died 3.2 s ago, and had heard a 1.9 s before: longer ago than a living node may be silent, but nothing is wrong with
// the way from a to b.
func TestMatrixOfADeadPeer(t *testing.T) {
	var out strings.Builder
	printMatrix(&out, &controlv1.StatusResponse{NodeId: "a", PatienceNanos: 5000 * ms, Election: &failoverv1.StatusResponse{Peers: []*failoverv1.PeerStatus{
		{NodeId: "b", AgeNanos: 3200 * ms, Hears: []*failoverv1.HeardAge{{NodeId: "a", AgeNanos: 1900 * ms}}},
	}}}, true)
	if strings.Contains(out.String(), "!") {
		t.Errorf("%s", &out)
	}
}
