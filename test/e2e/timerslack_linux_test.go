package e2e_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// TestOnlyTheNodeHasCoarseTimers checks the timer slack of a node, and of the programs that it starts for its user.
func TestOnlyTheNodeHasCoarseTimers(t *testing.T) {
	t.Parallel()
	own, err := os.ReadFile("/proc/self/timerslack_ns")
	if err != nil {
		t.Skipf("this kernel shows no timer slack: %v", err)
	}
	l := newLedger(t)
	job := l.script(t, `read -r slack </proc/self/timerslack_ns; note "$1-$slack"; [ "$1" = command ] || exec sleep 1000`)
	c := newCluster(t, cluster.Options{Nodes: 1, Adapter: fmt.Sprintf(`
adapter:
  id: jobs
  channels:
    - workflows:
        - {id: command, consumer: {cron: {schedule: "@every 1s"}}, services: [{command: {name: %s, args_mapping: '["command"]'}}], producer: {drop: {}}}
`, job), Properties: map[string]string{"adapter.config": "adapter.yaml", "workload.command": job + " program"}})
	master, inherited := up(t, c), strings.TrimSpace(string(own))
	l.await(t, master, "program-"+inherited, "command-"+inherited)

	slack, err := os.ReadFile(fmt.Sprintf("/proc/%d/timerslack_ns", master.PID()))
	if err != nil {
		t.Skipf("only root may read the timer slack of another process: %v", err)
	}
	if string(slack) != "1000000\n" {
		t.Errorf("the node has a timer slack of %s ns, want 1 ms", strings.TrimSpace(string(slack)))
	}
}
