//go:build unix

package monitor

import "golang.org/x/sys/unix"

// diskSpace returns the bytes that an unprivileged process may still write to the file system of a folder, and its size.
func diskSpace(dir string) (free, total uint64, err error) {
	var s unix.Statfs_t
	if err := unix.Statfs(dir, &s); err != nil {
		return 0, 0, err
	}
	return s.Bavail * uint64(s.Bsize), s.Blocks * uint64(s.Bsize), nil
}
