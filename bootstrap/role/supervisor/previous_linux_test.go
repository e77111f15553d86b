package supervisor_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/role/supervisor"
	"github.com/understudy-ha/understudy/internal/shimlock"
)

// TestAwaitPrevious holds each lock in place of an earlier shim. A call that waits fails, because its context is cancelled.
func TestAwaitPrevious(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		lock    string
		command []string
		waits   bool
	}{
		"jobs":                        {shimlock.Jobs, []string{"true"}, true},
		"role":                        {shimlock.Role, []string{"true"}, true},
		"program that was removed":    {shimlock.Program, nil, true},
		"program that Init waits for": {shimlock.Program, []string{"true"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			opt := supervisor.Options{DataDir: t.TempDir(), Log: slog.New(slog.DiscardHandler)}
			opt.Config.Command = test.command
			lock, err := os.Create(filepath.Join(opt.DataDir, test.lock))
			check(t, err)
			defer lock.Close()
			check(t, syscall.Flock(int(lock.Fd()), syscall.LOCK_EX))
			ctx, cancel := context.WithCancel(t.Context())
			cancel()
			if err := supervisor.AwaitPrevious(ctx, opt); (err != nil) != test.waits {
				t.Errorf("AwaitPrevious = %v; it should wait: %v", err, test.waits)
			}
		})
	}
}
