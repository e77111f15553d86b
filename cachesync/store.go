package cachesync

import (
	"errors"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/loggroup"
)

// Store persists the table. Each write is atomic, and durable when the call returns. Fault is safe for concurrent use; calls of the other
// methods must be serialised.
type Store interface {
	// Load passes the stored table to chunk, in chunks, and returns the stored promise. It does not call chunk if there is no table.
	Load(chunk func(*ledger.Chunk) error) (Promise, error)
	// Append writes changes to the stored table. It blocks while Fault is not nil. After an error the store is unusable. The caller
	// reuses the slice.
	Append(changes []ledger.Change) error
	// Replace writes one chunk of a replacement table; chunks must come in order. The stored table is unchanged until the last chunk
	// replaces it durably. A first chunk discards any incomplete replacement.
	Replace(part *ledger.Chunk) error
	// Keep stores the promise.
	Keep(promise Promise) error
	// Fault returns why nothing can be written at the moment, or nil: the disk is full, or the error wraps ErrHung. It names the path.
	Fault() error
	// Path returns the location of the store, for logs and errors.
	Path() string
}

// LogStore is a Store that can keep the groups of the log in place of their changes.
type LogStore interface {
	Store
	// AppendGroups is Append for the changes that these groups have made.
	AppendGroups(groups []*loggroup.Group, changes []ledger.Change) error
}

// ErrHung means that a disk operation has not returned, and may never return.
var ErrHung = errors.New("the disk does not answer")

// Promise is the state that a node persists in addition to its table.
type Promise struct {
	// Term is the highest term that the node has led or followed. The node refuses lower terms.
	Term cluster.Term
	// Record is the latest in-sync set that the node has received or created.
	Record Record
}
