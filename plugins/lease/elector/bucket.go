package elector

import (
	"context"
	"errors"
	"time"
)

// Bucket is a key-value store provided by an Engine. Its writes are committed by a majority of its servers, so the loss of one server loses
// no acknowledged write. Any call may fail at any time, and must return when its context is cancelled.
type Bucket interface {
	// Read returns the value of a key as committed by a majority of the servers, and its revision, which is 0 if the key does not exist.
	Read(ctx context.Context, key string) (value []byte, revision uint64, err error)
	// Replace is a compare-and-swap: it writes value if the key has the given revision (0: the key does not exist), and returns the new
	// revision. The revisions of a key only increase, even if it is removed and recreated. The error is ErrConflict if the key has another
	// revision; after any other error the value may have been written.
	Replace(ctx context.Context, key string, value []byte, revision uint64) (uint64, error)
	// Put writes a value unconditionally.
	Put(ctx context.Context, key string, value []byte) error
	// Remove removes a key. It is no error if there is none.
	Remove(ctx context.Context, key string) error
	// Watch calls seen, from one goroutine, with the current state of every key under prefix and then with each change. It returns when ctx
	// ends or the watch is lost. It returns ErrQuiet if it has delivered nothing for the duration quiet, even if no server has responded
	// yet.
	Watch(ctx context.Context, prefix string, quiet time.Duration, seen func(Entry)) error
	// About describes the connection for the status.
	About() About
	// Close closes the connection and waits until its resources are released.
	Close()
}

// Entry is a key of the bucket as a watch reports it.
type Entry struct {
	Key      string
	Value    []byte
	Revision uint64
	// Deleted: the key was removed, with this revision.
	Deleted bool
	// Initial: the entry is the key's state at the start of the watch, not a change.
	Initial bool
}

// ErrConflict means that the key does not have the expected revision.
var ErrConflict = errors.New("another revision of the key is there")

// ErrQuiet means that a watch has reported nothing for too long.
var ErrQuiet = errors.New("the watch has gone quiet")

// About describes a connection for the status.
type About struct {
	// Where names the servers and the bucket, without passwords.
	Where string
	// Login: the servers authenticate the node.
	Login bool
	// Sent and Received count messages to and from the servers, if the client's library counts them.
	Sent, Received uint64
}
