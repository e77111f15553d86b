package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// ErrDamaged is the error of Open and Load for files whose content is wrong.
var ErrDamaged = errors.New("the store is damaged")

// damage returns the error for an unreadable store. It keeps only the first line, because Pebble's further lines repeat it.
func damage(err error) error {
	text, _, _ := strings.Cut(err.Error(), "\n")
	if _, bySystem := errors.AsType[syscall.Errno](err); bySystem { // the files may be intact
		return errors.New(text + ": if another node has the messages, move the folder away and start again")
	}
	return fmt.Errorf("%w: %s", ErrDamaged, text)
}

// Aside returns where SetAside keeps the damaged store of a directory.
func Aside(dir string) string { return filepath.Join(dir, "damaged") }

// SetAside makes room for a new store, and replaces one that was set aside before. The store must be closed.
func SetAside(dir string) error {
	if err := os.RemoveAll(Aside(dir)); err != nil {
		return err
	}
	return os.Rename(filepath.Join(dir, format), Aside(dir)) // Open syncs dir
}
