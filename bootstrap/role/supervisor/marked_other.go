//go:build unix && !linux

package supervisor

import (
	"os"
	"time"
)

// marked finds nothing: the environment of other processes cannot be read on this system.
func marked(trace) []int { return nil }

// killMarked does nothing: the processes of a dead shim cannot be found on this system.
func killMarked(trace, cgroup, time.Duration) error { return nil }

func openPath(*os.File) string { return "" }
