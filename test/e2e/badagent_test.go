package e2e_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// badAgents is a lib folder with an agent that misbehaves as its options say.
func badAgents(t *testing.T) cluster.Binaries {
	return agentLibrary(t, "badagent", "plugins/contract/contracttest/badagent")
}

// An agent that cannot begin keeps the node from starting: whoever named it on the command line wants it. The message says
// which one, what was seen, and what to do.
func TestBadAgentBegins(t *testing.T) {
	t.Parallel()
	binaries := badAgents(t)
	for does, says := range map[string][]string{
		"hang":  {"plugin badagent: premain", "did not answer within plugin.start.timeout=5s"},
		"crash": {"plugin badagent: premain: the plugin is gone", "exit status 7", "badagent: out of cheese"},
		"fail":  {"plugin badagent: premain: badagent: out of cheese"},
	} {
		t.Run(does, func(t *testing.T) {
			c := newBadCluster(t, binaries, map[string]string{"plugin.start.timeout": "5s"})
			refused(t, c.Nodes[0], []int{1, 2}, says, "-Dnode.id=node-1", "-agent:badagent=at=premain,does="+does, "bootstrap.properties")
		})
	}
	t.Run("veto-start", func(t *testing.T) { // without an election there is nobody else who could
		c := newBadCluster(t, binaries, nil)
		refused(t, c.Nodes[0], []int{1}, []string{"start of the adapter: agent badagent: vetoed: badagent never lets anything start"}, "-Dnode.id=node-1",
			"-agent:badagent=at=before,does=veto,kind=adapter", "bootstrap.properties")
	})
	t.Run("veto", func(t *testing.T) {
		c := newBadCluster(t, binaries, nil)
		refused(t, c.Nodes[0], []int{1, 2}, []string{"was refused by a hook: agent badagent: vetoed: badagent never lets anything init"}, "-Dnode.id=node-1",
			"-agent:badagent=at=before,does=veto-all", "bootstrap.properties")
	})
	t.Run("colour", func(t *testing.T) {
		c := newBadCluster(t, binaries, nil)
		refused(t, c.Nodes[0], []int{1, 2}, []string{"plugin badagent: premain", `option "colour" is not known`}, "-Dnode.id=node-1",
			"-agent:badagent=colour=blue", "bootstrap.properties")
	})
}

// short is at=message,does=hang,late=skip as message-hang-skip.
func short(options string) string {
	return strings.NewReplacer("at=", "", "does=", "", "late=", "", "kind=", "", ",", "-").Replace(options)
}

// newBadCluster is a node without an election, so that it starts at once.
func newBadCluster(t *testing.T, binaries cluster.Binaries, properties map[string]string) *cluster.Cluster {
	t.Helper()
	c := newCluster(t, cluster.Options{Nodes: 1, Binaries: binaries, Properties: properties})
	withoutElection(t, c.Nodes[0])
	return c
}

// An agent that goes wrong later costs the node its opinion and no more: every message comes out, once, and the log says
// what has become of the agent.
func TestBadAgentWorks(t *testing.T) {
	t.Parallel()
	binaries := badAgents(t)
	tests := []struct{ options, says string }{
		{"at=premain,does=rubbish", "it wants to see components of kind 99, which this host does not have"},
		{"at=premain,does=flood", "flood flood"},
		{"at=before,does=hang", "an agent did not answer; going on without it"},
		{"at=before,does=crash", "an agent did not answer; going on without it"},
		{"at=after,does=hang", "an agent did not answer; going on without it"},
		{"at=after,does=crash", "an agent did not answer; going on without it"},
		{"at=after,does=fail", "out of cheese"},
		{"at=steps,does=hang", ""},
		{"at=steps,does=fail", "step events were dropped so far: plugin badagent: steps: badagent: out of cheese"},
		{"at=steps,does=crash,kind=producer", "an agent has exited; the node continues, and restarts it"},
		{"at=steps,does=flood", "flood flood"},
		{"at=message,does=hang,late=skip", "messages continue without it (late: skip): agent badagent did not answer within 200ms"},
		{"at=message,does=crash,late=skip", "messages continue without it (late: skip)"},
		{"at=message,does=fail,late=skip", "messages continue without it (late: skip): plugin badagent: message: badagent: out of cheese"},
		{"at=message,does=rubbish", `metadata that is not its own, which is ignored, here and later: ["" "error" "message-id" "term"]`},
	}
	for _, test := range tests {
		// The name of a test stands in the path of the node's socket, which must be short.
		t.Run(short(test.options), func(t *testing.T) {
			c := newBadCluster(t, binaries, nil)
			node := c.Nodes[0]
			if err := node.Start("-agent:badagent="+test.options, "-Dplugin.skippable=badagent"); err != nil {
				t.Fatal(err)
			}
			want := feed(t, c, "file", 50)
			drained(t, c)
			if test.says != "" {
				says(t, node, test.says)
			}
			stop(t, c)
			intact(t, c, want)
		})
	}
}

// An agent that goes wrong at the end does not keep the node from ending, in order and with everything done.
func TestBadAgentEnds(t *testing.T) {
	t.Parallel()
	binaries := badAgents(t)
	for does, says := range map[string]string{
		"hang":  "plugin badagent: shutdown: context deadline exceeded",
		"crash": "plugin badagent: shutdown: the plugin is gone",
		"fail":  "plugin badagent: shutdown: badagent: out of cheese",
	} {
		t.Run(does, func(t *testing.T) {
			c := newBadCluster(t, binaries, nil)
			node := c.Nodes[0]
			if err := node.Start("-agent:badagent=at=shutdown,does=" + does); err != nil {
				t.Fatal(err)
			}
			want := feed(t, c, "file", 20)
			drained(t, c)
			stop(t, c)
			intact(t, c, want)
			ended := slices.ContainsFunc(node.Log.Lines(0), func(line cluster.Line) bool {
				return strings.Contains(line.Raw, "an agent did not end in order, and was ended") && strings.Contains(line.Raw, says)
			})
			if !ended {
				t.Errorf("it did not say %q", says)
			}
		})
	}
}

// The plugins end side by side: one that hangs takes no time from the others, and the end of the node is a clean one.
func TestBadAgentEndsBesideAnElection(t *testing.T) {
	t.Parallel()
	c := newCluster(t, cluster.Options{Nodes: 1, Binaries: badAgents(t)})
	if err := c.Nodes[0].Start("-agent:failover", "-agent:badagent=at=shutdown,does=hang"); err != nil {
		t.Fatal(err)
	}
	running(t, c.Nodes[0])
	stop(t, c)
}

// A hangup while the node starts is an order to reload, and not the end of the node.
func TestHangupDuringTheStart(t *testing.T) {
	t.Parallel()
	c := newBadCluster(t, badAgents(t), map[string]string{"plugin.start.timeout": "5s"})
	node := c.Nodes[0]
	if err := node.Start("-agent:badagent=at=premain,does=hang"); err != nil {
		t.Fatal(err)
	}
	says(t, node, "misbehaves")
	if err := node.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	if code, err := node.Wait(within(t)); code != 1 || err != nil {
		t.Errorf("exit code %d, %v; want the 1 of a plugin that does not answer", code, err)
	}
}

// An agent that says no to the start for ever is heard, for ever: the reason and who gave it stand in the log and in the
// status, and such a node does not stand for election. The agent is not restarted for that, and the node can be stopped.
func TestAgentThatVetoesForEver(t *testing.T) {
	t.Parallel()
	c := newCluster(t, cluster.Options{Nodes: 1, Binaries: badAgents(t)})
	node := c.Nodes[0]
	if err := node.Start("-agent:badagent=at=before,does=veto,kind=adapter"); err != nil {
		t.Fatal(err)
	}
	says(t, node, "agent badagent: vetoed: badagent never lets anything start")
	eventually(t, "the status says why", func() error {
		out, err := node.Command(within(t), "status", "-v")
		if err == nil && !strings.Contains(out, "agent badagent: vetoed: badagent never lets anything start") {
			err = errors.New(out)
		}
		return err
	})
	if p := pluginOf(t, node, "badagent"); p.Restarts != 0 || p.State != "running" {
		t.Errorf("%v", p)
	}
	stop(t, c)
}

// By default, the step fails if its agent is late or refuses, and on-error takes the message. A lost message
// there would be worse than a strange one.
func TestAgentThatFailsMessages(t *testing.T) {
	t.Parallel()
	binaries := badAgents(t)
	for options, why := range map[string]string{
		"at=message,does=hang":  "agent badagent did not answer within 200ms ahead of service wrap",
		"at=message,does=crash": "plugin badagent",
		"at=message,does=veto":  "agent badagent refuses the message: badagent lets no message pass",
	} {
		t.Run(short(options), func(t *testing.T) {
			c := newBadCluster(t, binaries, nil)
			node := c.Nodes[0]
			if err := node.Start("-agent:badagent=" + options); err != nil {
				t.Fatal(err)
			}
			for i := range 5 {
				if err := c.Feed(fmt.Sprint("file-", i), []byte("x")); err != nil {
					t.Fatal(err)
				}
			}
			drained(t, c)
			says(t, node, why)
			stop(t, c)
			bad, out := len(regularFiles(t, c.Bad)), len(regularFiles(t, c.Out))
			if bad+out != 5 || bad == 0 {
				t.Errorf("%d are bad, %d came out, want 5 together", bad, out)
			}
		})
	}
}

// An agent that crashes again and again is given up; the node goes on, and an operator can bring it back.
func TestAgentIsGivenUpAndBroughtBack(t *testing.T) {
	t.Parallel()
	binaries := badAgents(t)
	c := newBadCluster(t, binaries, nil)
	node := c.Nodes[0]
	if err := node.Start("-agent:badagent=kind=producer"); err != nil {
		t.Fatal(err)
	}
	running(t, node)
	good, bad := filepath.Join(binaries.Lib, "badagent"), []byte("#!/bin/sh\nprintf 'no licence \\377\\n' >&2\nexit 1\n")
	kept := good + ".kept"
	if err := errors.Join(os.Rename(good, kept), os.WriteFile(good, bad, 0o755), cluster.WriteChecksums(binaries.Lib)); err != nil {
		t.Fatal(err)
	}
	if process, err := os.FindProcess(int(pluginOf(t, node, "badagent").Pid)); err != nil || process.Kill() != nil {
		t.Fatal(err)
	}
	says(t, node, "an agent has exited, and counts as late; bootstrap plugins restart tries at once to bring it back", "no licence")
	if p := pluginOf(t, node, "badagent"); p.State != "given up" || !strings.Contains(p.LastError, "no licence") {
		t.Errorf("%v", p)
	}
	want := feed(t, c, "file", 20)
	drained(t, c)
	if err := errors.Join(os.Rename(kept, good), cluster.WriteChecksums(binaries.Lib)); err != nil {
		t.Fatal(err)
	}
	if out, err := node.Command(within(t), "plugins", "restart", "badagent"); err != nil {
		t.Errorf("%s, %v", out, err)
	}
	if p := pluginOf(t, node, "badagent"); p.State != "running" || p.Restarts != 1 {
		t.Errorf("%v", p)
	}
	stop(t, c)
	intact(t, c, want)
}

// What an agent had been sent, and had not taken when it was killed, is counted as dropped: nothing disappears between the two.
func TestStepEventsOfAKilledAgent(t *testing.T) {
	t.Parallel()
	c := newBadCluster(t, badAgents(t), nil)
	node := c.Nodes[0]
	if err := node.Start("-agent:badagent=at=steps,does=hang"); err != nil {
		t.Fatal(err)
	}
	events := func() *controlv1.AgentEvents {
		t.Helper()
		answer := aspects(t, node)
		if len(answer.Agents) != 1 {
			t.Fatalf("%v", answer)
		}
		return answer.Agents[0]
	}
	const files = 50
	want := feed(t, c, "file", files)
	drained(t, c)
	eventually(t, "the agent has been sent all steps", func() error {
		if e := events(); e.Recorded != files || e.Pending != files {
			return fmt.Errorf("%v", e)
		}
		return nil
	})
	eventually(t, "health names the agent", func() error {
		if out, _ := node.Command(within(t), "health"); !strings.Contains(out, "not responding: badagent") {
			return errors.New(out)
		}
		return nil
	})
	if process, err := os.FindProcess(int(pluginOf(t, node, "badagent").Pid)); err != nil || process.Kill() != nil {
		t.Fatal(err)
	}
	eventually(t, "they are dropped", func() error {
		if e := events(); e.Recorded != files || e.Dropped != files || e.Pending != 0 {
			return fmt.Errorf("%v", e)
		}
		return nil
	})
	says(t, node, "an agent misses step events", `"plugin":"badagent"`)
	stop(t, c)
	intact(t, c, want)
}
