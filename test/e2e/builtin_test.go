package e2e_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// TestPluginsOfTheProgram: two nodes without any plugin in lib run those that the program carries, as processes of their own.
func TestPluginsOfTheProgram(t *testing.T) {
	t.Parallel()
	whole := binaries(t)
	c := newCluster(t, cluster.Options{Nodes: 2, Binaries: cluster.Binaries{Bootstrap: whole.Bootstrap, Lib: t.TempDir()}})
	master := up(t, c)
	want := feed(t, c, "file", 50)
	for _, p := range wholeStatus(t, master).GetPlugins() {
		if !p.GetBuiltIn() || p.GetPid() == 0 {
			t.Errorf("%s does not run from the program: %v", p.GetName(), p)
		}
	}
	drained(t, c)
	master.Kill()
	successor(t, c, master)
	drained(t, c)
	if _, err := os.Stat(filepath.Join(master.Dir, "lib", "failover")); err == nil {
		t.Error("the node has a plugin in lib after all")
	}
	stop(t, c)
	intact(t, c, want)
}
