package cachesync_test

import (
	"testing"

	"github.com/understudy-ha/understudy/cachesync"
)

func TestGarbagePercent(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		name          string
		live, scanned uint64
		want          int
	}{
		{"a small table", 5 * mib, mib, 100},
		{"as much as may gather anywhere", 24 * mib, mib, 100},
		{"a full dedupe window", 32 * mib, 18 * mib, 70},
		{"large messages", 256 * mib, mib, 6},
		{"a full table of large messages", 1 << 30, 8 * mib, 3},
		{"small messages, which cost time to look at", 60 * mib, 60 * mib, 100},
		{"so many of them that memory matters more", 1 << 30, 1 << 30, 25},
		{"more than there can be", 1 << 40, mib, 3},
	} {
		if got := cachesync.GarbagePercent(c.live, c.scanned); got != c.want {
			t.Errorf("%s: %d %%, want %d", c.name, got, c.want)
		}
	}
}
