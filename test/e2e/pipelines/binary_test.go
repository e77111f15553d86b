package pipelines_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/failedstore"
	"github.com/understudy-ha/understudy/test/e2e/cluster"
)

// TestWithBinary runs some of the pipelines with the binary that users start, on a node without failover.
func TestWithBinary(t *testing.T) {
	if testing.Short() {
		t.Skip("builds bootstrap; run without -short")
	}
	binary := filepath.Join(t.TempDir(), "bootstrap")
	must(t, cluster.BuildCommand(t.Context(), binary, "bootstrap"))
	start := func(t testing.TB, text string) (worker, error) {
		return startNode(t, binary, text), nil
	}
	for _, name := range []string{
		"bad-line-of-many", "bad-part-of-a-file", "csv-to-json-lines", "enrich-over-http", "folder-to-folder", "request-and-reply",
		"route-by-content", "switch-output-one-refuses",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := readPipeline(t, filepath.Join("testdata", name+".yaml"))
			want := p.expected(p.runNative(t))
			if got, log := p.runProduct(t, start, want); !got.equals(want) {
				t.Errorf("%s\n%s\nlog:\n%s", p.About, difference(got, want), log)
			}
		})
	}
}

// node is a process of the binary.
type node struct {
	process *exec.Cmd
	dir     string
	log     logBuffer
	gone    chan error
	stopped bool
}

func startNode(t testing.TB, binary, text string) *node {
	t.Helper()
	n := &node{dir: t.TempDir(), gone: make(chan error, 1)}
	for _, folder := range []string{"lib", "config"} {
		must(t, os.Mkdir(filepath.Join(n.dir, folder), 0o700))
	}
	must(t, os.WriteFile(filepath.Join(n.dir, "config", "adapter.yaml"), []byte(text), 0o600))
	must(t, os.WriteFile(filepath.Join(n.dir, "config", "bootstrap.properties"),
		[]byte("profiler.plugin.factory=\nfailover.interface=lo\nlib.dir=lib\ndata.dir=data\n"), 0o600))
	n.process = exec.Command(binary, "-cp", "config", "bootstrap.properties")
	n.process.Dir, n.process.Stdout, n.process.Stderr = n.dir, &n.log, &n.log
	must(t, n.process.Start())
	t.Cleanup(func() { _ = n.process.Process.Kill() })
	go func() { n.gone <- n.process.Wait() }()
	return n
}

// ended is nil: the node goes on when its workflow has ended.
func (*node) ended() <-chan struct{} { return nil }
func (*node) received() uint64       { return 0 }
func (n *node) said() string         { return n.log.String() }

// late is true: to open the store of a node that runs would remove what it is writing.
func (*node) late() bool { return true }

func (n *node) stop(limit time.Duration) error {
	if err := n.process.Process.Signal(os.Interrupt); err != nil {
		return err
	}
	select {
	case err := <-n.gone:
		n.stopped = true
		return err
	case <-time.After(limit):
		return fmt.Errorf("it has not ended within %v", limit)
	}
}

func (n *node) addStored(t testing.TB, o outcome) {
	t.Helper()
	if !n.stopped {
		return
	}
	store, err := failedstore.Open(filepath.Join(n.dir, "data", "failed"), failedstore.Limits{MaxMessages: 1000, MaxBytes: 1 << 30})
	must(t, err)
	o.addFailed(t, store)
}
