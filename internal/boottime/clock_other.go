//go:build unix && !linux

package boottime

import "golang.org/x/sys/unix"

// Clock is the number of the clock in system calls. On macOS this one keeps running while the machine sleeps.
const Clock = unix.CLOCK_MONOTONIC
