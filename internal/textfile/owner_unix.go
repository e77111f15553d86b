//go:build unix

package textfile

import (
	"io/fs"
	"syscall"
)

// ownerOf returns the id of a file's owner, -1 if it is not known.
func ownerOf(info fs.FileInfo) int {
	if owner, ok := info.Sys().(*syscall.Stat_t); ok {
		return int(owner.Uid)
	}
	return -1
}
