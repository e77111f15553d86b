package cli

import (
	"testing"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

func TestClusterErrorHasEachErrorOnce(t *testing.T) {
	nodes := []*controlv1.NodeReload{{NodeId: "a", Error: "typo"}, {NodeId: "b", Error: "no key"}, {NodeId: "c"}, {NodeId: "d", Error: "typo"}}
	if got, want := clusterError(nodes, "refused").Error(), "a, d: typo\nb: no key\nrefused"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
