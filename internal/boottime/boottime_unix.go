//go:build unix

// Package boottime is the clock by which leases are measured. It keeps running while the machine sleeps, which Go's own monotonic clock
// does not on Linux, so that no lease outlives a suspend. People and NTP do not set it, and all processes of the machine share it.
package boottime

import (
	"time"

	"golang.org/x/sys/unix"
)

// Now returns the time since an origin that is the same until the next boot.
func Now() time.Duration {
	var ts unix.Timespec
	if err := unix.ClockGettime(Clock, &ts); err != nil {
		panic("clock_gettime: " + err.Error()) // the clock is there on every system that this is built for
	}
	return time.Duration(ts.Nano())
}
