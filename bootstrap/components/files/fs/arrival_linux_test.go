package fs_test

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/understudy-ha/understudy/bootstrap/components/files/fs"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge/bridgetest"
	"github.com/understudy-ha/understudy/plugins/component"
)

func TestOnlyARenamedFileIsCompleteAtOnce(t *testing.T) {
	dir, elsewhere := t.TempDir(), join(t.TempDir(), "c")
	if write(t, elsewhere, "renamed"); !fs.KnowsWriters(elsewhere) {
		t.Skip("the system does not report writers here")
	}
	write(t, join(dir, "a.wip"), "an upload")
	config := fs.ReadConsumerConfig(parse(t, consumerType, "{directory: ., trust-close: false}"), component.Env{Dir: dir, Logger: (&log{}).logger()})
	config.Quiet = time.Hour
	consumer := openConsumer(t, config)
	write(t, join(dir, "b"), "the first line")
	must(t, os.Chtimes(join(dir, "b"), time.Time{}, time.Now())) // the kernel's clock lags
	must(t, os.Rename(elsewhere, join(dir, "c")))
	if got := content(t, receive(t, consumer)); got != "renamed" {
		t.Fatalf("got %q", got)
	}
	write(t, join(dir, "b"), "all lines")
	must(t, os.Chtimes(join(dir, "b"), time.Time{}, time.Now().Add(-2*time.Hour)))
	if got := content(t, receive(t, consumer)); got != "all lines" {
		t.Fatalf("got %q", got)
	}
}

func TestFolderWithAnotherPathOnEachNode(t *testing.T) {
	dir, other, ctx := t.TempDir(), join(t.TempDir(), "share"), component.WithHost(within(t), &bridgetest.StateHost{})
	must(t, os.Symlink(dir, other))
	write(t, join(dir, "a"), "1")
	ids := map[string]bool{}
	for _, path := range []string{dir, other} {
		consumer := openStep[component.Consumer](ctx, t, consumerType, component.Env{}, path, "quiet: 0s, trust-close: false")
		delivery, err := consumer.Receive(ctx)
		must(t, err)
		ids[delivery.ID] = true
		must(t, consumer.Close(ctx))
	}
	if len(ids) != 1 {
		t.Errorf("the file has the ids %v", ids)
	}
}

func TestMissingMount(t *testing.T) {
	share, state := t.TempDir(), t.TempDir()
	runtime.LockOSThread() // the thread ends with the test, and its namespace with it
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		t.Skipf("no mount namespace: %v", err)
	}
	must(t, unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""))
	mount := fs.NewMount(join(share, "in"), state)
	for range 2 {
		must(t, unix.Mount("share", share, "tmpfs", 0, ""))
		must(t, fs.NewMount(join(share, "in"), state).Test()) // as a standby does
		must(t, mount.Check())
		must(t, unix.Unmount(share, 0))
		if mount.Check() == nil || fs.NewMount(join(share, "in"), state).Open() == nil {
			t.Error("the folder underneath is used, at once or after a restart")
		}
	}
	must(t, os.RemoveAll(filepath.Join(state, "files")))
	must(t, mount.Check())
}
