package durable

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime"
)

// Appended is a file that is open for appending.
type Appended interface {
	io.Seeker
	Stat() (fs.FileInfo, error)
	Truncate(size int64) error
}

// TakeBack undoes a partial append by truncating the file, unless another writer has appended since.
func TakeBack(file Appended, written int64) error {
	if written == 0 {
		return nil
	}
	end, err := file.Seek(0, io.SeekCurrent)
	if err != nil {
		return err
	}
	now, err := file.Stat()
	if err != nil {
		return err
	}
	if now.Size() != end {
		return fmt.Errorf("%d bytes of a message that is not whole stay at offset %d: another process has appended after them", written, end-written)
	}
	if opened, ok := file.(*os.File); ok && runtime.GOOS == "windows" { // where a handle for appending has no right to truncate
		return os.Truncate(opened.Name(), end-written)
	}
	return file.Truncate(end - written)
}
