//go:build unix

package fs

import (
	"io/fs"
	"os"
	"syscall"
)

// errCrossDevice is the failure of a rename to another file system.
const errCrossDevice = syscall.EXDEV

// renameUnique gives a file a name that no other file has. Unlike renameNew, it has one step on NFS too.
func renameUnique(from, to string) error { return os.Rename(from, to) }

// copyOwner gives a file the owner and the group of another. Only root may change the owner, but a member may set the group.
func copyOwner(to *os.File, from fs.FileInfo) {
	if stat, is := from.Sys().(*syscall.Stat_t); is && to.Chown(int(stat.Uid), int(stat.Gid)) != nil {
		_ = to.Chown(-1, int(stat.Gid))
	}
}

// links is the number of names that a file has.
func links(file fs.FileInfo) uint64 {
	return uint64(file.Sys().(*syscall.Stat_t).Nlink) //nolint:unconvert // other systems have smaller numbers
}
