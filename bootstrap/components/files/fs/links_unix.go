//go:build unix

package fs

import (
	"io/fs"
	"syscall"
)

// links is the number of names that a file has.
func links(file fs.FileInfo) uint64 {
	return uint64(file.Sys().(*syscall.Stat_t).Nlink) //nolint:unconvert // other systems have smaller numbers
}
