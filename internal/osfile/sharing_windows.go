package osfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// lastPause is the longest pause between two attempts on a file that another process holds. All pauses add up to about a second.
const lastPause = 512 * time.Millisecond

// retry repeats op while another process, such as a virus scanner, holds its file open.
func retry(op func() error) error {
	for pause := time.Millisecond; ; pause *= 2 {
		err := op()
		// Access is denied for a target that is open, a folder with an open file, and a file whose deletion is pending.
		held := errors.Is(err, windows.ERROR_SHARING_VIOLATION) || errors.Is(err, windows.ERROR_ACCESS_DENIED)
		if !held || pause > lastPause {
			return err
		}
		time.Sleep(pause)
	}
}

func openHandle(path string, access, share, flags uint32) (windows.Handle, error) {
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return 0, err
	}
	return windows.CreateFile(name, access, share, nil, windows.OPEN_EXISTING, flags, 0)
}

const (
	shareAll = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE
	// entryItself opens a folder too, and a link instead of its target.
	entryItself = windows.FILE_FLAG_BACKUP_SEMANTICS | windows.FILE_FLAG_OPEN_REPARSE_POINT
)

// Open opens a file for reading. Unlike os.Open, it does not keep other processes from renaming or removing the file.
func Open(path string) (*os.File, error) {
	var handle windows.Handle
	err := retry(func() (err error) {
		handle, err = openHandle(path, windows.GENERIC_READ, shareAll, windows.FILE_ATTRIBUTE_NORMAL)
		return err
	})
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	return os.NewFile(uintptr(handle), path), nil
}

// Rename is os.Rename, retried while another process holds one of the files. It asks for a write through to the disk, because Windows
// cannot sync the folder afterwards.
func Rename(from, to string) error {
	oldName, oldErr := windows.UTF16PtrFromString(from)
	newName, newErr := windows.UTF16PtrFromString(to)
	err := errors.Join(oldErr, newErr)
	if err == nil {
		err = retry(func() error {
			return windows.MoveFileEx(oldName, newName, windows.MOVEFILE_REPLACE_EXISTING|windows.MOVEFILE_WRITE_THROUGH)
		})
	}
	if err != nil {
		return &os.LinkError{Op: "rename", Old: from, New: to, Err: err}
	}
	return nil
}

// Remove is os.Remove, retried while another process holds the file.
func Remove(path string) error { return retry(func() error { return os.Remove(path) }) }

// RenameNew renames a file or folder, and fails with fs.ErrExist if the new name is taken. Of several concurrent calls for one file, one
// succeeds. MoveFileEx does not guarantee that: each caller opens the file, and then renames it under whatever name it has by then.
func RenameNew(from, to string) error {
	if err := retry(func() error { return renameExclusively(from, to) }); err != nil {
		return &os.LinkError{Op: "rename", Old: from, New: to, Err: err}
	}
	return nil
}

// renameInfo is FILE_RENAME_INFO, whose name continues beyond the structure.
type renameInfo struct {
	replace uint32
	root    windows.Handle
	length  uint32
	name    [1]uint16
}

func renameExclusively(from, to string) error {
	to, err := filepath.Abs(to)
	if err != nil {
		return err
	}
	name, err := windows.UTF16FromString(to)
	if err != nil {
		return err
	}
	// Without FILE_SHARE_DELETE no other process can open the file to rename it.
	handle, err := openHandle(from, windows.DELETE|windows.SYNCHRONIZE, windows.FILE_SHARE_READ, entryItself|windows.FILE_FLAG_WRITE_THROUGH)
	if err != nil {
		return err
	}
	defer windows.CloseHandle(handle)
	buffer := make([]byte, int(unsafe.Sizeof(renameInfo{}))+2*len(name))
	info := (*renameInfo)(unsafe.Pointer(&buffer[0]))
	info.length = uint32(2 * (len(name) - 1))
	copy(unsafe.Slice(&info.name[0], len(name)), name)
	return windows.SetFileInformationByHandle(handle, windows.FileRenameInfo, &buffer[0], uint32(len(buffer)))
}

// HasWriter reports whether any process has a file open for writing.
func HasWriter(path string) (bool, error) {
	handle, err := openHandle(path, windows.GENERIC_READ, shareAll&^windows.FILE_SHARE_WRITE, windows.FILE_FLAG_OPEN_REPARSE_POINT)
	if errors.Is(err, windows.ERROR_SHARING_VIOLATION) {
		return true, nil
	}
	if err != nil {
		return false, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	return false, windows.CloseHandle(handle)
}
