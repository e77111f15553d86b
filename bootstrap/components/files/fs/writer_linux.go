package fs

import (
	"errors"

	"golang.org/x/sys/unix"
)

// findWriter asks for a read lease, which the kernel gives only on a file that no process has open for writing. That requires owning the
// file or being root; and on a file system that others can write to from elsewhere the answer would mean nothing.
func findWriter(path string) writer {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_NONBLOCK|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return writerUnknown
	}
	defer unix.Close(fd)
	var system unix.Statfs_t
	if err := unix.Fstatfs(fd, &system); err != nil || !local(uint32(system.Type)) {
		return writerUnknown
	}
	_, err = unix.FcntlInt(uintptr(fd), unix.F_SETLEASE, unix.F_RDLCK)
	switch {
	case err == nil:
		// Release the lease explicitly: a child process that is being started may hold a copy of the descriptor.
		_, _ = unix.FcntlInt(uintptr(fd), unix.F_SETLEASE, unix.F_UNLCK)
		return writerGone
	case errors.Is(err, unix.EAGAIN):
		return writerThere
	}
	return writerUnknown
}

// local reports whether only this machine writes to file systems of a type.
func local(system uint32) bool {
	switch system {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC, unix.TMPFS_MAGIC, unix.OVERLAYFS_SUPER_MAGIC:
		return true
	}
	return false
}
