// Package durable brings files and their names onto the disk, so that they survive a power cut.
package durable

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"syscall"

	"github.com/understudy-ha/understudy/internal/osfile"
)

// WriteFile writes a file so that after a crash of the machine at any moment either the old or the new content is there, and the new one
// once it has returned: under another name first, onto the disk, then renamed, and the name onto the disk as well. Only this
// user may read it.
func WriteFile(path string, content []byte) error {
	dir := filepath.Dir(path)
	temp, err := os.CreateTemp(dir, "."+filepath.Base(path)+"-*")
	if err != nil {
		return err
	}
	_, err = temp.Write(content)
	if err == nil {
		err = temp.Sync()
	}
	if err = errors.Join(err, temp.Close()); err == nil {
		err = giveTo(temp.Name(), path)
	}
	if err == nil {
		err = osfile.Rename(temp.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(temp.Name()))
	}
	return SyncFolder(dir)
}

// SyncFolder makes what was renamed, made and removed in a folder durable. Windows and some file systems have no way to do
// that, and nothing is done there.
func SyncFolder(dir string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	folder, err := os.Open(dir)
	if err != nil {
		return err
	}
	err = folder.Sync()
	if errors.Is(err, syscall.EINVAL) { // what a file system says that only knows how to sync files
		err = nil
	}
	return errors.Join(err, folder.Close())
}
