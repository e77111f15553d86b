package fs

import (
	"io/fs"
	"os"

	"golang.org/x/sys/windows"
)

// errCrossDevice is the failure of a rename to another volume.
const errCrossDevice = windows.ERROR_NOT_SAME_DEVICE

// copyOwner does nothing: a new file inherits the access rights of its folder.
func copyOwner(*os.File, fs.FileInfo) {}
