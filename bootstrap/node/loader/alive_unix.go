//go:build unix

package loader

import (
	"errors"

	"golang.org/x/sys/unix"
)

// processAlive reports whether there is a process with this id.
func processAlive(pid int) bool {
	err := unix.Kill(pid, 0)
	return pid > 0 && (err == nil || errors.Is(err, unix.EPERM))
}
