//go:build !windows

package osfile

import "os"

// Open is os.Open.
func Open(path string) (*os.File, error) { return os.Open(path) }

// Rename is os.Rename.
func Rename(from, to string) error { return os.Rename(from, to) }

// Remove is os.Remove.
func Remove(path string) error { return os.Remove(path) }

// Reserved reports whether this system forbids a file name that POSIX allows.
func Reserved(string) bool { return false }

// URLPath returns the path for the host and the decoded path of a file URL. ok is false if the file is on another host.
func URLPath(host, path string) (_ string, ok bool) { return path, host == "" || host == "localhost" }

// CreatePrivate creates a new file for writing, to which only this user has access.
func CreatePrivate(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
}

// MkdirPrivate creates a folder to which only this user has access, unless it exists.
func MkdirPrivate(path string) error { return os.MkdirAll(path, 0o700) }

// MakePrivate limits the access to a file or socket to this user.
func MakePrivate(path string) error { return os.Chmod(path, 0o600) }

// CopyACL does nothing here.
func CopyACL(_, _ string) error { return nil }

// CheckACL accepts every file here: the caller checks its mode.
func CheckACL(string) error { return nil }
