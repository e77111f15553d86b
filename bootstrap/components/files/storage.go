// Package files is the consumer and the producer of files on any [Storage].
//
// A back end implements [Storage] and describes itself as a [Backend], which yields the definitions of its components.
package files

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"time"
)

// Errors of a Storage.
var (
	// ErrChanged is the error for a file that is no longer the version that was asked for.
	ErrChanged = errors.New("the file has changed")
	// ErrTruncated is returned by List after it has visited the part of a folder that the server has sent.
	ErrTruncated = errors.New("the server has truncated the listing")
	// ErrUnconfirmed is returned by Write if the connection failed after the whole file had been sent.
	ErrUnconfirmed = errors.New("the server has not confirmed the upload")
)

// Storage is a tree of files on a server. It is safe for concurrent use, also while readers are open.
//
// It connects on first use, and again after a connection has failed. It does not repeat a call that changes something: the caller
// finds out what has happened. Every call, and every Read of a reader, returns promptly when ctx ends or the server stops responding.
//
// Names are paths as the server takes them, with slashes, and cleaned by [path.Clean]; "." is the login folder or the whole bucket.
//
// Errors match [io/fs.ErrNotExist] and [io/fs.ErrExist] only if that is certain, and [errors.ErrUnsupported] if the server forbids the
// operation as such. A name or content that the server will never accept is marked with component.Content.
type Storage interface {
	// Features does not connect, and always returns the same.
	Features() Features
	// List calls visit for each file and folder directly in dir, in any order, and stops at its first error. Entry.Name is the base
	// name. visit does not call the Storage. A missing folder is fs.ErrNotExist, or empty without Features.Folders.
	List(ctx context.Context, dir string, visit func(Entry) error) error
	// Stat describes a file. Entry.Name is name. For an unchanged file, Size, ModTime and Version are the same in every call.
	Stat(ctx context.Context, name string) (Entry, error)
	// Open reads the file file.Name from offset on. ctx bounds the life of the reader. If the server can make the read conditional
	// on file.Version, another version is [ErrChanged].
	Open(ctx context.Context, file Entry, offset int64) (io.ReadCloser, error)
	// Write stores size bytes of content under name, as durably as the server can. If reading content fails, Write fails with that
	// error. Without replace, an existing file is fs.ErrExist. A missing folder is fs.ErrNotExist.
	Write(ctx context.Context, name string, content io.Reader, size int64, replace bool) error
	// Rename moves a file or a folder. Without replace, an existing target is fs.ErrExist. A missing source, or a missing folder of
	// the target, is fs.ErrNotExist. It is called only with Features.Rename.
	Rename(ctx context.Context, from, to string, replace bool) error
	// Remove deletes the file file.Name, or the empty folder if file.Dir is set. If file.Version is set and the server can make the
	// removal conditional on it, another version is [ErrChanged]. A Storage that has neither that nor Features.Rename calls [Recheck].
	Remove(ctx context.Context, file Entry) error
	// MakeDir creates a folder and its parents, if they are missing. It is called only with Features.Folders.
	MakeDir(ctx context.Context, dir string) error
	// Close ends all connections. The Storage may be used again afterwards.
	Close() error
}

// Copier is a Storage that can copy a file without downloading it. It is used where Rename is unsupported.
type Copier interface {
	// Copy is like Open of from, followed by an atomic Write of to without replace.
	Copy(ctx context.Context, from Entry, to string) error
}

// Features describes a server's capabilities.
type Features struct {
	// Folders: folders exist on their own and must be created. In an object store they are only prefixes.
	Folders bool
	// Rename: files can be renamed in one step. The consumer then claims a file by a rename, and the producer stages its files.
	Rename bool
	// AtomicWrite: a file appears complete or not at all, so that the producer need not stage it and the consumer need not wait.
	AtomicWrite bool
	// Resumable: the Storage is a Resumer, and tracked uploads use that.
	Resumable bool
	// Exclusive: the server itself refuses an existing target in Write and Rename without replace. Otherwise the back end checks
	// first, and a concurrent writer can be overwritten.
	Exclusive bool
	// Fence: the producer may keep hidden staging folders in its directory, and rename them to stop an old master. Otherwise it
	// stages a file beside its target, under a temporary name.
	Fence bool
	// TimeStep is the resolution of Entry.ModTime in Stat, such as a second. Two writes of one size within it cannot be told apart.
	TimeStep time.Duration
}

// Entry describes a file or a folder.
type Entry struct {
	Name string
	Dir  bool
	// Irregular is set for what is neither a file nor a folder, such as a link.
	Irregular bool
	Size      int64
	// ModTime is by the server's clock. It may be coarser in List than in Stat.
	ModTime time.Time
	// Version changes with the content and survives a rename, such as an ETag. It is "" if the server has nothing of the kind.
	Version string
	// LocalTime is set if ModTime may be in the server's time zone, which is unknown.
	LocalTime bool
	// Mode, Inode and Born, the time of creation in Unix nanoseconds, are set only for the local files that a consumer claims.
	Mode  fs.FileMode
	Inode uint64
	Born  int64
}

// beforeClockChange returns how the server may have described the same file before summer time began or ended.
func (e Entry) beforeClockChange() (before []Entry) {
	if !e.LocalTime {
		return nil
	}
	for _, shift := range []time.Duration{-time.Hour, time.Hour, -30 * time.Minute, 30 * time.Minute} {
		shifted := e
		shifted.ModTime = e.ModTime.Add(shift)
		before = append(before, shifted)
	}
	return before
}

// Syncer is a Storage in which a new name is durable only after SyncFolder of its folder. MakeDir does that itself, except in
// StagingRoot, where the changes of a takeover share a sync.
type Syncer interface {
	SyncFolder(dir string) error
}
