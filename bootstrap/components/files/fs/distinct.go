package fs

import (
	"math/rand/v2"
	"os"
	"time"
)

// distinguish gives a claimed file a unique modification time within the same second, and reports whether it succeeded. The message id is
// derived from that time, so the name needs no tag. Only the file's owner and root may set the time. It is not done for a file with other
// hard links, which share the time and may be in flight.
func distinguish(path string, found info) (distinct bool) {
	stat, err := os.Lstat(path)
	if err != nil || links(stat) != 1 {
		return false
	}
	second := time.Unix(0, found.modified).Truncate(time.Second)
	if err := os.Chtimes(path, time.Time{}, second.Add(time.Duration(rand.Int64N(int64(time.Second))))); err != nil {
		return false
	}
	after, err := look(path) // A file system may keep whole seconds only.
	return err == nil && after.modified != found.modified && after.modified%int64(time.Millisecond) != 0
}
