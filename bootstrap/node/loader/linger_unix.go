//go:build unix

package loader

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
)

// LockLinger waits until no plugin of an earlier host is running with this data folder, and returns the lock for Linger. Such a plugin
// still owns the election's files and ports.
func LockLinger(ctx context.Context, dataDir string) (*os.File, error) {
	lock, err := os.OpenFile(filepath.Join(dataDir, "election.lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	poll := time.NewTicker(5 * time.Millisecond)
	defer poll.Stop()
	for {
		err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		if err == nil {
			return lock, nil
		}
		if errors.Is(err, syscall.EWOULDBLOCK) || errors.Is(err, syscall.EINTR) {
			select {
			case <-poll.C:
				continue
			case <-ctx.Done():
				err = context.Cause(ctx)
			}
		}
		return nil, errors.Join(fmt.Errorf("lock %s: %w", lock.Name(), err), lock.Close())
	}
}

// lingerScript is guardScript for a plugin that may linger. After the host's exit it kills the group when the plugin has exited, which
// closes descriptor 3, or after a number of seconds.
const lingerScript = `trap '' HUP INT TERM; read _; (sleep %d; kill -9 0) & read _ <&3; kill -9 0`

// prepare changes a guard and its plugin so that the plugin may linger. The caller closes the returned files when both have been started.
func (l *Linger) prepare(guard, plugin *exec.Cmd) ([]*os.File, error) {
	entry, err := l.environment()
	if err != nil {
		return nil, err
	}
	exited, running, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	guard.Args[2], guard.ExtraFiles = fmt.Sprintf(lingerScript, l.KillAfter()/time.Second), []*os.File{exited}
	plugin.Env, plugin.ExtraFiles = append(plugin.Env, entry), []*os.File{running, l.Lock}
	return []*os.File{exited, running}, nil
}
