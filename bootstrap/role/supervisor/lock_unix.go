//go:build unix

package supervisor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/understudy-ha/understudy/internal/boottime"
)

const (
	// lockPause is the pause between two attempts to acquire a lock.
	lockPause = 20 * time.Millisecond
	// lockSlack is added to the time within which a shim ends its program.
	lockSlack = time.Second
)

// takeOver acquires the lock of a kind of shim. A shim and its programs hold the lock even after their host has exited, so a restarted node
// cannot start a program while the previous one is still stopping. The lock has no meaning for other nodes.
//
// Processes that survived both their host and their shim are killed first.
func takeOver(ctx context.Context, kind shimKind, dataDir string, within time.Duration, log *slog.Logger) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(dataDir, kind.lock()), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	prefix := markPrefix(kind, dataDir)
	if err := waitForLock(ctx, f, prefix, within+lockSlack, log); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	awaitShimExit(ctx, prefix)
	// A leftover program that closed its inherited descriptors does not hold the lock.
	if err := killLeftovers(f, prefix, log); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func waitForLock(ctx context.Context, f *os.File, prefix string, timeout time.Duration, log *slog.Logger) error {
	logged := false
	for deadline := boottime.Now() + timeout; ; {
		err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if err == nil || !errors.Is(err, unix.EWOULDBLOCK) && !errors.Is(err, unix.EINTR) {
			return os.NewSyscallError("lock "+f.Name(), err)
		}
		shims := marked(trace{name: shimName, mark: prefix})
		if !logged {
			logged = true
			log.Info("a previous process of this node is still stopping its program; waiting for it", "shim", shims)
		}
		if late := boottime.Now() >= deadline; len(shims) == 0 || late {
			if err := killLeftovers(f, prefix, log); err != nil {
				return err
			}
			if late && boottime.Now() >= deadline+lockSlack {
				return fmt.Errorf("%s is still locked by an unknown process; stop that process", f.Name())
			}
		}
		select {
		case <-time.After(lockPause):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// awaitShimExit gives a shim that has released the lock time to exit: it may still forward output, or run the role hook.
func awaitShimExit(ctx context.Context, prefix string) {
	shim := trace{name: shimName, mark: prefix}
	for deadline := boottime.Now() + destroyTimeout; len(marked(shim)) > 0 && boottime.Now() < deadline && ctx.Err() == nil; {
		time.Sleep(lockPause)
	}
}

// killLeftovers kills what earlier processes of this node have left: frozen shims and orphans.
func killLeftovers(lock *os.File, prefix string, log *slog.Logger) error {
	var faults []error
	for _, t := range []trace{{name: shimName, mark: prefix}, {name: markName, mark: prefix, lock: openPath(lock)}} {
		if old := marked(t); len(old) > 0 {
			log.Warn("killing what a previous process of this node has left of its program", "pids", old)
			faults = append(faults, killMarked(t, cgroup{}, destroyTimeout))
		}
	}
	removeOldCgroups(cgroupName(prefix))
	return errors.Join(faults...)
}
