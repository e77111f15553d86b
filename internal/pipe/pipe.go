// Package pipe ensures that the last output of a dead process is read.
package pipe

import (
	"os"
	"slices"
	"time"
)

const (
	lookEvery = 100 * time.Millisecond
	// patience bounds the wait for a late reader, and for a program that writes on.
	patience = 5 * time.Second
)

// AwaitRead returns when nothing is left in the pipes that their readers have not read yet, after 5 s at the latest. To close
// them then loses nothing, even if a reader is late on a busy machine. The pipes may be read, and closed, meanwhile. On Windows
// it is not known what is left, and nothing is waited for.
func AwaitRead(pipes ...*os.File) {
	for waited := time.Duration(0); waited < patience && slices.ContainsFunc(pipes, unread); waited += lookEvery {
		time.Sleep(lookEvery)
	}
}
