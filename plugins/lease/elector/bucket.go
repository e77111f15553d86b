package elector

import (
	"context"
	"errors"
	"time"
)

// Bucket is a store of keys whose writes are agreed on by a majority of its servers, so that no write that was confirmed is lost with one
// of them. An engine brings it. Any call may fail at any time, and ends with its context.
type Bucket interface {
	// Read returns the value of a key as a majority of the servers knows it, and its revision, which is 0 if there is none.
	Read(ctx context.Context, key string) (value []byte, revision uint64, err error)
	// Replace writes a value over a revision, 0 for a key that is not there, and returns the new one. Revisions of a key only grow, also
	// when it is removed and made anew. The error is ErrConflict if the key has another revision; after any other error the value may have
	// been written.
	Replace(ctx context.Context, key string, value []byte, revision uint64) (uint64, error)
	// Put writes a value over whatever is there.
	Put(ctx context.Context, key string, value []byte) error
	// Remove removes a key. It is no error if there is none.
	Remove(ctx context.Context, key string) error
	// Watch reports all keys with a prefix, first as they are, then each change, from one goroutine. It returns when ctx ends, when the
	// watch is lost, or with ErrQuiet when it has reported nothing for the time quiet, also if no server has answered it yet.
	Watch(ctx context.Context, prefix string, quiet time.Duration, seen func(Entry)) error
	// About describes the connection for the status.
	About() About
	// Close ends the connection, and returns when nothing of it is left.
	Close()
}

// Entry is a key of the bucket as a watch reports it.
type Entry struct {
	Key      string
	Value    []byte
	Revision uint64
	// Deleted: the key was removed, with this revision.
	Deleted bool
	// Initial: the key was like that before the watch began.
	Initial bool
}

// ErrConflict says that a key does not have the revision that was to be replaced.
var ErrConflict = errors.New("another revision of the key is there")

// ErrQuiet says that a watch has reported nothing for too long.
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
