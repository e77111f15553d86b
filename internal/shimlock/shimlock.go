// Package shimlock names the lock files that show whether any program of a node is still running.
//
// The host takes an exclusive flock on one file in the data folder for each shim that it starts. The shim and its programs inherit the
// open file, so the kernel releases the lock only when all of them have exited.
package shimlock

import "path/filepath"

// The lock files in the data folder.
const (
	// Program is held by the shim of workload.command.
	Program = "command.lock"
	// Jobs is held by the shim of the programs that workflows start.
	Jobs = "jobs.lock"
	// Role is held by the shim that removes the floating addresses after a crash.
	Role = "role.lock"
)

// Released reports whether no process holds any of the locks. It does not block. A missing file counts as released.
func Released(dataDir string) (bool, error) {
	for _, name := range []string{Program, Jobs, Role} {
		if free, err := released(filepath.Join(dataDir, name)); !free {
			return false, err
		}
	}
	return true, nil
}
