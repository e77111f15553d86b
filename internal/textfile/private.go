package textfile

import (
	"fmt"
	"io/fs"
	"os"
	"runtime"

	"github.com/understudy-ha/understudy/internal/osfile"
)

// CheckPrivate refuses a file with secrets if others than the node may read or change it.
func CheckPrivate(info fs.FileInfo, path string) error {
	if runtime.GOOS == "windows" {
		return osfile.CheckACL(path)
	}
	owner, user := ownerOf(info), os.Geteuid()
	if !tooOpen(info.Mode(), owner, user) {
		return nil
	}
	remedy := "chmod 600 " + path
	if owner == 0 && user != 0 {
		remedy += " and give it to the node's user; for a Secret of Kubernetes, set defaultMode: 0440 and fsGroup"
	}
	return fmt.Errorf("it may be read or changed by other users (mode %04o): %s", info.Mode().Perm(), remedy)
}

// tooOpen reports whether others than the node may read or change a file. A file of root may be readable by a group of the node: that is how
// Kubernetes mounts a Secret.
func tooOpen(mode fs.FileMode, owner, user int) bool {
	forbidden := fs.FileMode(0o077)
	if owner == 0 && user != 0 {
		forbidden = 0o037
	}
	return mode.Perm()&forbidden != 0
}
