//go:build unix

package e2e_test

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// TestMasterFrozen: a master that stands still loses its place. When it goes on it writes nothing more, and stays as
// a standby.
func TestMasterFrozen(t *testing.T) {
	t.Parallel()
	// A master that stops between its look at the gate and a claim makes that claim when it goes on. The file waits for orphan-after.
	dir := t.TempDir()
	adapter := cluster.Adapter(dir, cluster.AdapterOptions{ConsumerExtra: []string{"orphan-after: 5s"}})
	c := newCluster(t, cluster.Options{Nodes: 3, Dir: dir, Adapter: adapter})
	master := up(t, c)
	journals := c.Journals()
	want := feed(t, c, "before", 200)
	first := writer(t, journals, "", time.Time{})
	if first != master.ID {
		t.Fatalf("%s writes, %s leads", first, master.ID)
	}
	if err := master.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	// It may have been done with the files before.
	maps.Copy(want, feed(t, c, "meanwhile", 50))
	// Whoever takes over must be seen before the old master wakes up.
	writer(t, journals, master.ID, time.Time{})
	if err := master.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	for file, digest := range feed(t, c, "after", 200) {
		want[file] = digest
	}
	drained(t, c)
	if now := settled(t, c); now == master {
		t.Error("the frozen master leads again")
	}
	stop(t, c)
	intact(t, c, want)
}

// TestAnswersWhileTheStandbyIsSilent: whoever posts is answered although the only standby stands still, and the message is done once.
func TestAnswersWhileTheStandbyIsSilent(t *testing.T) {
	t.Parallel()
	c, port := requests(t, 2, requestAdapter)
	standby := others(c, up(t, c))[0]
	pids := []int{standby.PID()}
	for _, plugin := range []string{"failover", "cachesync"} {
		pids = append(pids, int(pluginOf(t, standby, plugin).GetPid()))
	}
	signal := func(s syscall.Signal) {
		for _, pid := range pids {
			if err := syscall.Kill(pid, s); err != nil {
				t.Error(err)
			}
		}
	}
	answered := func(key string) {
		t.Helper()
		eventually(t, key+" is answered", func() error { // a client that has waited for long enough sends it again
			if !post(t.Context(), port, key) {
				return errors.New("it is not")
			}
			return nil
		})
	}
	signal(syscall.SIGSTOP)
	answered("during the silence")
	signal(syscall.SIGCONT)
	answered("after it")
	settled(t, c)
	stop(t, c)
	if all := written(t, c); len(all) != 2 {
		t.Errorf("%d files were written, want 2: %+v", len(all), all)
	}
}

// TestHooksShowALapse: a master that no majority acknowledges any more has its hook run as a standby's, so that whoever moves an
// address takes it away before another node may lead; and as the master's again when the lease comes back in the same term.
func TestHooksShowALapse(t *testing.T) {
	t.Parallel()
	c := newCluster(t, cluster.Options{Nodes: 3, Properties: map[string]string{"failover.members": "3", "hooks.on.role": notingHook(t)}})
	master := up(t, c)
	last := func(want string) func() error {
		return func() error {
			text, err := os.ReadFile(filepath.Join(master.Dir, "hooks.log"))
			if err == nil && !strings.HasSuffix(string(text), want) {
				err = fmt.Errorf("hooks so far:\n%s", text)
			}
			return err
		}
	}
	status, err := master.Status(within(t))
	if err != nil {
		t.Fatal(err)
	}
	leads := fmt.Sprintf(" master %d:%s %[2]s\n", status.GetTerm().GetNumber(), master.ID)
	eventually(t, "the hook knows the master", last(leads))
	var voters []int
	for _, node := range others(c, master) {
		voters = append(voters, int(pluginOf(t, node, "failover").GetPid()))
	}
	signal := func(s syscall.Signal) {
		for _, pid := range voters {
			if err := syscall.Kill(pid, s); err != nil {
				t.Error(err)
			}
		}
	}
	signal(syscall.SIGSTOP)
	eventually(t, "the hook hears of the lapse", last(" standby  \n"))
	signal(syscall.SIGCONT)
	eventually(t, "the hook hears that the lease came back", last(leads))
	stop(t, c)
}

// An agent that stands still is not said to run, whether it is asked anything or not, and an operator can replace it.
func TestHungAgentIsShown(t *testing.T) {
	t.Parallel()
	c := newCluster(t, cluster.Options{Nodes: 1, Binaries: agentLibrary(t, "example", "plugins/contract/example")})
	node := c.Nodes[0]
	if err := node.Start("-agent:example"); err != nil {
		t.Fatal(err)
	}
	running(t, node)
	is := func(want string) func() error {
		return func() error {
			if p := pluginOf(t, node, "example"); p.State != want {
				return fmt.Errorf("it is %s for %s", p.State, time.Duration(p.StateNanos))
			}
			return nil
		}
	}
	eventually(t, "the agent answers", is("running"))
	pid := int(pluginOf(t, node, "example").Pid)
	for _, step := range []struct {
		signal syscall.Signal
		state  string
	}{{syscall.SIGSTOP, "not answering"}, {syscall.SIGCONT, "running"}, {syscall.SIGSTOP, "not answering"}} {
		if err := syscall.Kill(pid, step.signal); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the agent is shown as "+step.state, is(step.state))
	}
	if out, err := node.Command(within(t), "plugins"); err != nil || !strings.Contains(out, "if it stays like that: bootstrap plugins restart example") {
		t.Errorf("%s, %v", out, err)
	}
	if out, err := node.Command(within(t), "plugins", "restart", "example"); err != nil {
		t.Errorf("%s, %v", out, err)
	}
	eventually(t, "the new agent answers", is("running"))
	stop(t, c)
}
