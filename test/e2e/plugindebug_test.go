package e2e_test

import (
	"bufio"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// A node attaches to a plugin that runs under a debugger, by what the plugin has printed, and leaves it alone at the end.
func TestPluginUnderADebugger(t *testing.T) {
	binaries := agentLibrary(t, "example", "plugins/contract/example")
	debugged := exec.Command(filepath.Join(binaries.Lib, "example"))
	debugged.Env = append(os.Environ(), "UNDERSTUDY_PLUGIN_DEBUG=1")
	stdout, err := debugged.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := debugged.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = debugged.Process.Kill()
		_, _ = io.Copy(io.Discard, stdout)
		_ = debugged.Wait()
	})
	const variable = "UNDERSTUDY_REATTACH_PLUGINS"
	for lines := bufio.NewReader(stdout); os.Getenv(variable) == ""; {
		line, err := lines.ReadString('\n')
		if err != nil {
			t.Fatalf("it did not say what to export: %v", err)
		}
		if _, value, ok := strings.Cut(line, "export "+variable+"="); ok {
			t.Setenv(variable, strings.Trim(strings.TrimSpace(value), "'"))
		}
	}
	var exported map[string]struct{ Address string }
	if err := json.Unmarshal([]byte(os.Getenv(variable)), &exported); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.Remove(exported["example"].Address) }) // Killed, it leaves its socket.
	c := newCluster(t, cluster.Options{Nodes: 1, Binaries: binaries})
	node := c.Nodes[0]
	withoutElection(t, node)
	if err := node.Start("-agent:example=slow=1h"); err != nil {
		t.Fatal(err)
	}
	running(t, node)
	says(t, node, "NOT VERIFIED, NOT ENCRYPTED, for debugging only")
	if p := pluginOf(t, node, "example"); int(p.Pid) != debugged.Process.Pid || p.State != "running" || p.Checksum != "" {
		t.Errorf("%v", p)
	}
	want := feed(t, c, "file", 20)
	drained(t, c)
	stop(t, c)
	intact(t, c, want)
	if err := debugged.Process.Kill(); err != nil { // an error if it has ended before
		t.Errorf("the plugin is gone with the node: %v", err)
	}
	t.Setenv(variable, "{")
	refused(t, node, []int{2}, []string{variable, "take the line that the plugin has printed as it is"}, "-agent:example", "bootstrap.properties")
}
