package clusters_test

import (
	"fmt"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/e2e/cluster"
	"github.com/understudy-ha/understudy/bootstrap/e2e/compat/released"
	"github.com/understudy-ha/understudy/bootstrap/e2e/compat/trial"
)

// TestFilesGivenBack: a released master that loses its role under load gives its claimed files their names back, while this version
// takes over. Their messages are in flight or done. None may count as a new message.
func TestFilesGivenBack(t *testing.T) {
	const files, beforeTheLoss = 1000, 100
	for name, adapterIn := range map[string]func(dir string) string{
		"in flight": adapter,
		// Without a slow step the workers spend much of their time on the commit that says that a message is done.
		"done": func(dir string) string { return cluster.Adapter(dir, cluster.AdapterOptions{Pool: 32}) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			old, current := released.Old(t).Binaries, released.Current(t).Binaries
			dir := trial.Folder(t)
			r := trial.New(t, cluster.Options{
				Nodes: 2, Dir: dir, Binaries: old, Adapter: adapterIn(dir),
				Properties: map[string]string{"failover.delay": "500", "cachesync.store": "disk"},
			})
			r.Start()
			master := r.Settled("the released version works")
			r.Replace("a node of this version joins", r.Others(master)[0], current)
			election, err := master.PluginProcess(r.Within(), "failover")
			if err != nil {
				t.Fatal(err)
			}
			command(t, r, master, "workflow", "stop", "in-to-out")
			for i := range files {
				if err := r.Feed(fmt.Sprintf("order-%04d", i)); err != nil {
					t.Fatal(err)
				}
			}
			command(t, r, master, "workflow", "start", "in-to-out")
			r.Eventually("the released master works on the files", func() error {
				waiting, err := r.Waiting()
				if err == nil && waiting > files-beforeTheLoss {
					err = fmt.Errorf("%d files wait", waiting)
				}
				return err
			})
			if err := election.Kill(); err != nil {
				t.Fatal(err)
			}
			r.Finish("a file that a released master has given back keeps its message id")
		})
	}
}

func command(t *testing.T, r *trial.Trial, node *cluster.Node, args ...string) {
	t.Helper()
	if out, err := node.Command(r.Within(), args...); err != nil {
		t.Fatal(out, err)
	}
}
