package e2e_test

import (
	"syscall"
	"testing"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// TestAbortIsNoConfigurationError: systemd does not restart a node that exits with code 2, so the watchdog's signal must end it in another way.
func TestAbortIsNoConfigurationError(t *testing.T) {
	t.Parallel()
	node := up(t, newCluster(t, cluster.Options{Nodes: 1}))
	if err := node.Signal(syscall.SIGABRT); err != nil {
		t.Fatal(err)
	}
	if code, err := node.Wait(within(t)); code != -1 || err != nil {
		t.Errorf("exit code %d, %v; want an end by a signal", code, err)
	}
}
