package supervisor

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/understudy-ha/understudy/internal/shimlock"
)

// shimKind is the task of a shim. A node has at most one shim for its program, one for its jobs and one for its role.
type shimKind string

const (
	programShim shimKind = "program"
	warmShim    shimKind = "warm"
	jobsShim    shimKind = "jobs"
	roleShim    shimKind = "role"
)

// shimTimeout is how long a shim may take to accept or answer an order before the host replaces it.
const shimTimeout = 10 * time.Second

// runsProgram reports whether the shim runs workload.command.
func (k shimKind) runsProgram() bool { return k == programShim || k == warmShim }

// lock returns the name of the shim's lock file.
func (k shimKind) lock() string {
	switch k {
	case jobsShim:
		return shimlock.Jobs
	case roleShim:
		return shimlock.Role
	default:
		return shimlock.Program
	}
}

// margin is how long before the end of the lease the shim acts. Only workload.command is refused if the lease is too short for
// killMargin, so the margin of the other kinds shrinks with the lease.
func (k shimKind) margin(lease time.Duration) time.Duration {
	if k.runsProgram() {
		return killMargin(lease)
	}
	return min(killMargin(lease), lease/10)
}

// AwaitPrevious returns when the jobs and the role shim of an earlier process of this node are gone, and kills them if they take too long.
// A node calls it before it joins the election, where it would report that its previous term is over.
//
// A node with a program waits for the earlier one in Init. Without opt.Config.Command it waits here, because the earlier process may have
// had another configuration.
func AwaitPrevious(ctx context.Context, opt Options) error {
	kinds := []shimKind{jobsShim, roleShim}
	if len(opt.Config.Command) == 0 {
		kinds = append(kinds, programShim)
	}
	for _, kind := range kinds {
		if _, err := os.Stat(filepath.Join(opt.DataDir, kind.lock())); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		within := drainTimeout
		if kind.runsProgram() {
			within = max(within, opt.Lease)
		}
		lock, err := takeOver(ctx, kind, opt.DataDir, within, opt.Log)
		if err != nil {
			return err
		}
		if err := lock.Close(); err != nil {
			return err
		}
	}
	return nil
}

// launchLocked takes the lock of a kind of shim, and starts one. Only the shim and its children hold the lock afterwards.
func launchLocked(ctx context.Context, opt Options, kind shimKind) (*shimProcess, error) {
	lock, err := takeOver(ctx, kind, opt.DataDir, drainTimeout, opt.Log)
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	return launchShim(ctx, opt, kind, lock, func(line, uint64) {})
}
