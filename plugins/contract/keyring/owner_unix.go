//go:build unix

package keyring

import (
	"fmt"
	"io/fs"
	"os"
	"syscall"
)

// giveTo gives a file the same owner as another file. Only root can do that, and only root needs to: a file that its owner replaces keeps
// that owner.
func giveTo(path string, old fs.FileInfo) error {
	owner, ok := old.Sys().(*syscall.Stat_t)
	if !ok || os.Geteuid() != 0 {
		return nil
	}
	if err := os.Chown(path, int(owner.Uid), int(owner.Gid)); err != nil {
		return fmt.Errorf("give it to its owner: %w", err)
	}
	return nil
}
