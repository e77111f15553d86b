package loader_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/understudy-ha/understudy/bootstrap/node/loader"
)

// A plugin that may linger is killed after the time limit, with what it has started, even if it is frozen. The next host then gets the lock.
func TestLingeringIsLimited(t *testing.T) {
	dataDir := t.TempDir()
	host := exec.Command(os.Args[0])
	host.Env = append(os.Environ(), "LOADER_TEST_HOST_OF="+lib(t, "actor"), "LOADER_TEST_LINGER_IN="+dataDir, "TMPDIR="+shortDir(t))
	stdout, err := host.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := host.StdinPipe(); err != nil { // Wait closes it.
		t.Fatal(err)
	}
	if err := host.Start(); err != nil {
		t.Fatal(err)
	}
	var plugin, child int
	if _, err := fmt.Fscan(stdout, &plugin, &child); err != nil {
		t.Fatal(err)
	}
	orphans := []handle{handleOf(t, plugin), handleOf(t, child)}
	expired, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := loader.LockLinger(expired, dataDir); !errors.Is(err, context.Canceled) {
		t.Errorf("the lock of a running host: %v", err)
	}
	if err := errors.Join(unix.Kill(plugin, unix.SIGSTOP), host.Process.Kill()); err != nil {
		t.Fatal(err)
	}
	_ = host.Wait() // It was killed.
	for _, orphan := range orphans {
		orphan.mustDie(t)
	}
	lock, err := loader.LockLinger(t.Context(), dataDir)
	if err != nil {
		t.Fatal(err)
	}
	if err := lock.Close(); err != nil {
		t.Error(err)
	}
}
