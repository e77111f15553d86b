package fs

import (
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/windows"

	"github.com/understudy-ha/understudy/internal/osfile"
)

func writable(string) error { return nil }

// look describes a file, without following a symbolic link.
func look(path string) (info, error) {
	stat, err := os.Lstat(path)
	if err != nil {
		return info{}, err
	}
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return info{}, &fs.PathError{Op: "look at", Path: path, Err: err}
	}
	handle, err := windows.CreateFile(name, windows.FILE_READ_ATTRIBUTES,
		windows.FILE_SHARE_READ|windows.FILE_SHARE_WRITE|windows.FILE_SHARE_DELETE, nil, windows.OPEN_EXISTING,
		windows.FILE_FLAG_OPEN_REPARSE_POINT|windows.FILE_FLAG_BACKUP_SEMANTICS, 0)
	if err != nil {
		return info{}, &fs.PathError{Op: "look at", Path: path, Err: err}
	}
	defer windows.CloseHandle(handle)
	var found windows.ByHandleFileInformation
	if err := windows.GetFileInformationByHandle(handle, &found); err != nil {
		return info{}, &fs.PathError{Op: "look at", Path: path, Err: err}
	}
	return info{
		identity: identity{
			inode:    uint64(found.FileIndexHigh)<<32 | uint64(found.FileIndexLow),
			size:     int64(found.FileSizeHigh)<<32 | int64(found.FileSizeLow),
			modified: found.LastWriteTime.Nanoseconds(),
			born:     found.CreationTime.Nanoseconds(),
		},
		mode: stat.Mode(),
	}, nil
}

// renameNew renames a file, and fails with fs.ErrExist if the new name is taken.
func renameNew(from, to string) error { return osfile.RenameNew(from, to) }

// renameUnique gives a file a name that no other file has. Only one of several callers succeeds.
func renameUnique(from, to string) error { return osfile.RenameNew(from, to) }

// links is the number of names that a file has; here it is not known.
func links(fs.FileInfo) uint64 { return 0 }

// errCrossDevice is the failure of a rename to another volume.
const errCrossDevice = windows.ERROR_NOT_SAME_DEVICE

// copyOwner does nothing: a new file inherits the access rights of its folder.
func copyOwner(*os.File, fs.FileInfo) {}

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

// isShare reports whether a folder is on another machine, by a UNC path or a mapped drive.
func isShare(dir string) bool {
	root, err := windows.UTF16PtrFromString(filepath.VolumeName(dir) + `\`)
	return err == nil && windows.GetDriveType(root) == windows.DRIVE_REMOTE
}
