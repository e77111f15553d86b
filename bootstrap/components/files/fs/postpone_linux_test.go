package fs_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/understudy-ha/understudy/bootstrap/components/files/fs"
)

// deny has the system refuse this goroutine changes in a folder, until the result is called. Root may write everywhere, so it becomes
// another user for as long.
func deny(t *testing.T, dir string) (allow func()) {
	t.Helper()
	must(t, errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, 0o555))) // the upper one is the test's own
	if os.Geteuid() != 0 {
		return func() { must(t, os.Chmod(dir, 0o755)) }
	}
	runtime.LockOSThread()
	_, err := unix.SetfsuidRetUid(65534)
	must(t, err)
	return func() {
		_, err := unix.SetfsuidRetUid(0)
		must(t, err)
		runtime.UnlockOSThread()
		must(t, os.Chmod(dir, 0o755))
	}
}

// What the system refuses for a while (a disk that is full, rights, too many open files) is no fault of the file.
func TestConsumerTriesAgainWhatTheSystemRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		out := &log{}
		config := consumerConfig(dir)
		config.Logger = out.logger()
		write(t, join(dir, "a"), "kept")
		consumer := fs.NewConsumer(config)
		must(t, consumer.Open(t.Context()))
		defer func() { must(t, consumer.Close(t.Context())) }()
		allow := deny(t, dir)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if _, err := consumer.Consumer.Receive(ctx); err == nil { // in this goroutine
			t.Error("taken although the system refuses it")
		}
		allow()
		delivery, err := consumer.Receive(within(t))
		must(t, err)
		if got := string(delivery.Parts[0].Content); got != "kept" {
			t.Errorf("delivered %q", got)
		}
		if n := out.count("permission denied"); n != 1 {
			t.Errorf("reported %d times", n)
		}
	})
}
