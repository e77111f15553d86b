//go:build unix && !linux

package supervisor

import (
	"os"
	"time"
)

// marked: the environment of other processes cannot be read here.
func marked(trace) []int { return nil }

// killMarked: what a dead shim has left cannot be found here. The README says so.
func killMarked(trace, cgroup, time.Duration) error { return nil }

func openPath(*os.File) string { return "" }
