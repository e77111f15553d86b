package e2e_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// agentLibrary is a lib folder that has an agent of this repository beside the plugins.
func agentLibrary(t *testing.T, name, path string) cluster.Binaries {
	t.Helper()
	binaries(t)
	return library(t, true, func(lib string) error {
		return cluster.BuildCommand(t.Context(), filepath.Join(lib, name), path)
	})
}

// nodeLibrary is one with the agent in Node.js; without node and npm the test is skipped, unless UNDERSTUDY_NODE is set.
func nodeLibrary(t *testing.T) cluster.Binaries {
	t.Helper()
	binaries(t)
	skip := t.Skipf
	if os.Getenv("UNDERSTUDY_NODE") != "" {
		skip = t.Fatalf
	}
	if runtime.GOOS == "windows" {
		skip("the build of the agent in Node.js is a shell script")
	}
	for _, tool := range []string{"node", "npm"} {
		if _, err := exec.LookPath(tool); err != nil {
			skip("there is no %s here; install nodejs and npm", tool)
		}
	}
	file := filepath.Join(t.TempDir(), "example-node")
	if output, err := exec.Command("../../plugins/contract/example/node/build.sh", file).CombinedOutput(); err != nil {
		skip("build.sh: %v (can npm reach its registry?)\n%s", err, output)
	}
	return library(t, true, func(lib string) error {
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(lib, "example-node"), text, 0o755)
	})
}

// stampedAdapter writes what an agent has set as metadata.
const stampedAdapter = `adapter:
  id: e2e
  channels:
    - id: files
      workflows:
        - id: in-to-out
          consumer: {fs: {directory: DIR/in, poll: 20ms}}
          services:
            - {id: show, mapping: "root = {\"name\": meta(\"fs_name\"), \"stamp\": meta(\"stamp\")}"}
          producer: {fs: {directory: DIR/out, journal: data/journal.log}}
`

// The agents to copy work in a real node: they hold its start back and say why, stamp its messages, and name slow steps.
func TestExampleAgents(t *testing.T) {
	t.Parallel()
	for name, lib := range map[string]func(t *testing.T) cluster.Binaries{
		"example":      func(t *testing.T) cluster.Binaries { return agentLibrary(t, "example", "plugins/contract/example") },
		"example-node": nodeLibrary,
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			c := newCluster(t, cluster.Options{
				Nodes: 1, Dir: dir, Binaries: lib(t), Adapter: strings.ReplaceAll(stampedAdapter, "DIR", filepath.ToSlash(dir)),
			})
			node, hold := c.Nodes[0], filepath.Join(dir, "hold")
			if err := os.WriteFile(hold, []byte("the disk is being replaced\n"), 0o644); err != nil {
				t.Fatal(err)
			}
			if err := node.Start("-Dplugin.start.timeout=1m", "-agent:"+name+"=slow=1ms,stamp=stamp,late=fail,wait=60000ms,hold="+hold); err != nil {
				t.Fatal(err)
			}
			says(t, node, "the disk is being replaced (remove "+hold+" to go on)")
			if err := os.Remove(hold); err != nil {
				t.Fatal(err)
			}
			settled(t, c)
			for i := range 20 {
				if err := c.Feed(fmt.Sprint("file-", i), []byte("x")); err != nil {
					t.Fatal(err)
				}
			}
			drained(t, c)
			says(t, node, `"slow steps"`, `"plugin":"`+name+`"`)
			stop(t, c)
			says(t, node, `"steps seen"`)
			files := regularFiles(t, c.Out)
			if len(files) != 20 {
				t.Errorf("%d files came out", len(files))
			}
			for _, file := range files {
				text, err := os.ReadFile(file)
				if err != nil || !strings.Contains(string(text), `"stamp":"node-1"`) {
					t.Errorf("%s, %v", text, err)
				}
			}
		})
	}
}

// A file that holds the start back counts also when it comes while the node stands by: the node is promoted, asks, and gives the
// role to another one at once.
func TestStartIsHeldBackLater(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := newCluster(t, cluster.Options{Nodes: 3, Dir: dir, Binaries: agentLibrary(t, "example", "plugins/contract/example")})
	for i, node := range c.Nodes { // who is preferred is next
		if err := node.Start("-agent:example=hold="+filepath.Join(dir, "hold-"+node.ID), fmt.Sprintf("-Dfailover.priority=%d", i)); err != nil {
			t.Fatal(err)
		}
	}
	master := settled(t, c)
	steady(t, c, master)
	want := feed(t, c, "before", 50)
	standbys := others(c, master)
	held, sound := standbys[1], standbys[0]
	if err := os.WriteFile(filepath.Join(dir, "hold-"+held.ID), []byte("the disk is being replaced\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	master.Kill()
	if now := settled(t, c); now != sound {
		t.Errorf("%s leads, and its start is held back", now.ID)
	}
	if _, promoted := said(held, 0, promotion); !promoted {
		// On a busy machine the other one may be the first to claim. If it refuses this one has had its turn meanwhile.
		_, err := sound.Command(within(t), "handover", held.ID)
		t.Logf("%s has not led yet, and is handed the role: %v", held.ID, err)
		settled(t, c)
	}
	says(t, held, "Promoted to Master node")
	says(t, held, "this node gives the role up", "the disk is being replaced")
	for name, sum := range feed(t, c, "after", 50) {
		want[name] = sum
	}
	drained(t, c)
	stop(t, c)
	intact(t, c, want)
}

// regularFiles are the files of a folder, without what stands beside them.
func regularFiles(t *testing.T, dir string) (files []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		if entry.Type().IsRegular() && !strings.HasPrefix(entry.Name(), ".") {
			files = append(files, filepath.Join(dir, entry.Name()))
		}
	}
	return files
}

// says waits for a line of a node's log that has all parts.
func says(t *testing.T, node *cluster.Node, parts ...string) {
	t.Helper()
	eventually(t, fmt.Sprintf("%s says %q", node.ID, parts), func() error {
		for _, line := range node.Log.Lines(0) {
			all := true
			for _, part := range parts {
				all = all && (strings.Contains(line.Raw, part) || strings.Contains(strings.ReplaceAll(line.Raw, `\"`, `"`), part))
			}
			if all {
				return nil
			}
		}
		return errors.New("it has not")
	})
}

// pluginOf is a plugin of a node, as bootstrap plugins has it.
func pluginOf(tb testing.TB, node *cluster.Node, name string) *controlv1.PluginStatus {
	tb.Helper()
	status, err := node.Status(within(tb))
	if err != nil {
		tb.Fatal(err)
	}
	for _, p := range status.Plugins {
		if p.Name == name {
			return p
		}
	}
	tb.Fatalf("%s runs no plugin %s", node.ID, name)
	return nil
}

// replaceFile puts another build of a plugin into a lib folder, as an operator does it while nodes run.
func replaceFile(t *testing.T, lib, name string) {
	t.Helper()
	path := filepath.Join(lib, name)
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	// What stands behind a program does not change it, but its checksum.
	if err := os.WriteFile(path+".new", append(text, "another build"...), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
	if err := cluster.WriteChecksums(lib); err != nil {
		t.Fatal(err)
	}
}

// An agent is upgraded on the running master, under load, and nobody takes over. Each message waits for its answer, and none fails
// because there is nobody to give it for a moment.
func TestUpgradeAgentUnderLoad(t *testing.T) {
	t.Parallel()
	binaries := agentLibrary(t, "example", "plugins/contract/example")
	c := newCluster(t, cluster.Options{Nodes: 2, Binaries: binaries})
	for _, node := range c.Nodes {
		if err := node.Start("-agent:example=slow=1h,stamp=stamp,late=fail,wait=1m"); err != nil {
			t.Fatal(err)
		}
	}
	master := settled(t, c)
	want := map[string]string{}
	ctx, cancel := context.WithCancel(t.Context())
	var feeder sync.WaitGroup
	defer feeder.Wait()
	defer cancel()
	feeder.Go(func() { keepFeeding(ctx, t, c, want) })
	old := pluginOf(t, master, "example")
	if old.RssBytes == 0 && runtime.GOOS == "linux" || old.Checksum == "" || old.Replaced {
		t.Errorf("%v", old)
	}
	replaceFile(t, binaries.Lib, "example")
	if out, err := master.Command(within(t), "plugins"); err != nil || !strings.Contains(out, "example: the file in lib differs from the running plugin") {
		t.Errorf("%s, %v", out, err)
	}
	if out, err := master.Command(within(t), "plugins", "restart", "example"); err != nil || !strings.HasPrefix(out, "example was restarted, after ") {
		t.Errorf("%s, %v", out, err)
	} else {
		t.Log(out)
	}
	cancel()
	feeder.Wait()
	drained(t, c)
	now := pluginOf(t, master, "example")
	if now.Restarts != 1 || now.Pid == old.Pid || now.Checksum == old.Checksum || now.Replaced || now.State != "running" {
		t.Errorf("%v", now)
	}
	stop(t, c)
	if result := intact(t, c, want); result.Takeovers() != 0 {
		t.Errorf("%d takeovers", result.Takeovers())
	}
}

// The cluster's own plugins are upgraded node by node without a crash's takeover: standbys first, then the old master after
// a handover. On the master it is refused, with the reason and the way.
func TestUpgradeClusterPlugins(t *testing.T) {
	t.Parallel()
	binaries := library(t, true, func(string) error { return nil })
	c := newCluster(t, cluster.Options{Nodes: 2, Binaries: binaries})
	master := up(t, c)
	want := feed(t, c, "before", 100)
	replaceFile(t, binaries.Lib, "failover")
	replaceFile(t, binaries.Lib, "cachesync")
	for name, why := range map[string]string{"failover": "holds its election", "cachesync": "is its mirror"} {
		_, err := master.Command(within(t), "plugins", "restart", name)
		if err == nil || !strings.Contains(err.Error(), why) || !strings.Contains(err.Error(), "bootstrap handover") {
			t.Errorf("restart of %s on the master: %v", name, err)
		}
	}
	restart := func(node *cluster.Node) {
		t.Helper()
		for _, name := range []string{"failover", "cachesync"} {
			if _, err := node.Command(within(t), "plugins", "restart", name); err != nil {
				t.Error(err)
			}
			if p := pluginOf(t, node, name); p.Restarts != 1 || p.Replaced || p.LastError != "" {
				t.Errorf("%s: %v", node.ID, p)
			}
		}
	}
	standby := others(c, master)[0]
	restart(standby)
	if now := settled(t, c); now != master {
		t.Errorf("%s took over", now.ID)
	}
	eventually(t, "the role is handed over", func() error { // the standby may not stand yet
		_, err := master.Command(within(t), "handover")
		return err
	})
	if now := settled(t, c); now != standby {
		t.Errorf("%s leads after the handover", now.ID)
	}
	restart(master)
	for name, sum := range feed(t, c, "after", 100) {
		want[name] = sum
	}
	settled(t, c)
	drained(t, c)
	stop(t, c)
	if result := intact(t, c, want); result.Takeovers() != 1 {
		t.Errorf("%d takeovers, want the handover alone", result.Takeovers())
	}
}

// With --force the master's election, and its mirror, are restarted all the same: the other node takes over as after a crash
// of the plugin, the old master stays in its process and stands by with the new file, and no message is lost or doubled.
func TestUpgradeByForce(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"failover", "cachesync"} {
		t.Run(name, func(t *testing.T) {
			binaries := library(t, true, func(string) error { return nil })
			c := newCluster(t, cluster.Options{Nodes: 2, Binaries: binaries})
			master := up(t, c)
			steady(t, c, master)
			host, old := master.PID(), pluginOf(t, master, name)
			want := feed(t, c, "before", 200)
			writer(t, c.Journals(), "", time.Time{})
			replaceFile(t, binaries.Lib, name)
			if out, err := master.Command(within(t), "plugins", "restart", name, "--force"); err != nil || !strings.HasPrefix(out, name+" was restarted, after ") {
				t.Errorf("%s, %v", out, err)
			}
			says(t, master, "plugin is restarted by an operator", `"plugin":"`+name+`"`, `"force":true`)
			for file, sum := range feed(t, c, "after", 100) {
				want[file] = sum
			}
			settled(t, c)
			drained(t, c)
			now := pluginOf(t, master, name)
			if now.Pid == old.Pid || now.Checksum == old.Checksum || now.Replaced || now.Restarts != 1 || now.State != "running" {
				t.Errorf("%v, before %v", now, old)
			}
			if !master.Running() || master.PID() != host {
				t.Errorf("%s has not stayed in its process", master.ID)
			}
			stop(t, c)
			if result := intact(t, c, want); result.Takeovers() != 1 {
				t.Errorf("%d takeovers, want the one that --force costs", result.Takeovers())
			}
		})
	}
}

// A file that cannot run changes nothing, and the message says what is wrong with it.
func TestUpgradeToABadFile(t *testing.T) {
	t.Parallel()
	binaries := agentLibrary(t, "example", "plugins/contract/example")
	c := newCluster(t, cluster.Options{Nodes: 1, Binaries: binaries})
	node := c.Nodes[0]
	withoutElection(t, node)
	if err := node.Start("-agent:example"); err != nil {
		t.Fatal(err)
	}
	running(t, node)
	old := pluginOf(t, node, "example")
	path := filepath.Join(binaries.Lib, "example")
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte("#!/bin/sh\necho no licence >&2\nexit 1\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	refused := func(wants ...string) {
		t.Helper()
		_, err := node.Command(within(t), "plugins", "restart", "example")
		for _, want := range append(wants, "the running plugin continues") {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("want %q in %v", want, err)
			}
		}
	}
	refused("has the SHA-256", "SHA256SUMS lists")
	if err := cluster.WriteChecksums(binaries.Lib); err != nil {
		t.Fatal(err)
	}
	refused("exited before the handshake", "no licence")
	if _, err := node.Command(within(t), "plugins", "restart", "audit"); err == nil || !strings.Contains(err.Error(), "it runs: example") {
		t.Errorf("%v", err)
	}
	if now := pluginOf(t, node, "example"); now.Pid != old.Pid || now.State != "running" || !now.Replaced {
		t.Errorf("%v", now)
	}
	stop(t, c)
}

// withoutElection makes a node that has no election, and starts at once.
func withoutElection(t *testing.T, node *cluster.Node) {
	t.Helper()
	if err := os.Remove(node.ConfigFile("profiler.properties")); err != nil {
		t.Fatal(err)
	}
}

// running waits until a node answers, and its adapter works.
func running(t *testing.T, node *cluster.Node) {
	t.Helper()
	eventually(t, node.ID+" works", func() error {
		out, err := node.Command(within(t), "status", "-o", "json")
		if err != nil {
			return err
		}
		var status struct{ AdapterState string }
		if err := json.Unmarshal([]byte(out), &status); err != nil {
			return err
		}
		if !strings.EqualFold(status.AdapterState, "started") {
			return errors.New(status.AdapterState)
		}
		return nil
	})
}

// What bootstrap aspects tells is what a node does: a weave file that names one workflow's producer, and an agent that asks for
// all of them.
func TestAspects(t *testing.T) {
	t.Parallel()
	c := newCluster(t, cluster.Options{Nodes: 1, Binaries: agentLibrary(t, "badagent", "plugins/contract/contracttest/badagent")})
	node := c.Nodes[0]
	withoutElection(t, node)
	weave := `<aspectj><aspects><aspect name="ProducerAspect"/><aspect name="adapter"/></aspects><weaver><include within="in-to-out/producer"/></weaver></aspectj>`
	if err := os.WriteFile(node.ConfigFile("META-INF/profiler-aop.xml"), []byte(weave), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := node.Start("-agent:badagent=kind=producer"); err != nil {
		t.Fatal(err)
	}
	const files = 10
	want := feed(t, c, "file", files)
	drained(t, c)
	var answer *controlv1.AspectsResponse
	eventually(t, "the agent has what it asked for", func() error {
		answer = aspects(t, node)
		if e := answer.Agents; len(e) != 1 || e[0].Name != "badagent" || e[0].Recorded != files || e[0].Exported != files {
			return fmt.Errorf("%v", e)
		}
		return nil
	})
	got := map[string]string{}
	for _, component := range answer.Components {
		got[component.Path] = fmt.Sprint(component.Lifecycle, component.Steps, component.Messages) + component.Bare
	}
	const noAspect = "[] [] []its aspect is not in the weave file"
	expected := map[string]string{
		"e2e": "[] [] []no agent asks for it", "e2e/files": noAspect, "e2e/files/in-to-out": noAspect,
		"e2e/files/in-to-out/consumer": noAspect, "e2e/files/in-to-out/wrap": noAspect,
		"e2e/files/in-to-out/producer": "[badagent] [badagent] []",
		"e2e/files/in-to-out/on-error": "[] [] []the weave file's include and exclude leave it out",
	}
	if !maps.Equal(got, expected) {
		t.Errorf("got %q\nwant %q", got, expected)
	}
	stop(t, c)
	intact(t, c, want)
}

func aspects(t *testing.T, node *cluster.Node) *controlv1.AspectsResponse {
	t.Helper()
	out, err := node.Command(within(t), "aspects", "-o", "json")
	answer := &controlv1.AspectsResponse{}
	if err == nil {
		err = protojson.Unmarshal([]byte(out), answer)
	}
	if err != nil {
		t.Fatalf("%s, %v", out, err)
	}
	return answer
}
