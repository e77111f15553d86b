package fs

import (
	"path/filepath"

	"golang.org/x/sys/windows"

	"github.com/understudy-ha/understudy/internal/osfile"
)

// findWriter opens a file in a sharing mode that excludes writers. On a share the absence of a writer proves nothing, because the server may
// not apply sharing modes to its own processes.
func findWriter(path string) writer {
	switch writing, err := osfile.HasWriter(path); {
	case writing:
		return writerThere
	case err != nil || !local(path):
		return writerUnknown
	}
	return writerGone
}

// local reports whether an absolute path is on a disk of this machine.
func local(path string) bool {
	root, err := windows.UTF16PtrFromString(filepath.VolumeName(path) + `\`)
	return err == nil && windows.GetDriveType(root) == windows.DRIVE_FIXED
}
