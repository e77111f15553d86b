package fs

import (
	"math/rand/v2"
	"os"
	"time"
)

// distinguish gives a claimed file a time of its own within the second in which it was last changed, and reports whether it has one. The message
// id follows from that time, so that the file is a message of its own without a mark in its name. The owner of a file may do that, and
// root. Not for a file with further links: they have the same time, and may be in work.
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
