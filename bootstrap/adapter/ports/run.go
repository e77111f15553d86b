package ports

import (
	"context"
	"time"
)

// Run holds everything that an adapter needs for one term.
type Run struct {
	Gate   Gate
	Mirror Mirror
	// Unmirrored is set if Mirror stores nothing. Messages are then not encoded for it, and its entries have no Payload.
	Unmirrored bool
	// Shared reports whether another node now gets what Mirror commits, so that a message is not lost with this node. nil means that
	// none does. It may be called at any time, from any goroutine.
	Shared func() bool
	// Format returns the newest format version that every node of the cluster currently supports. nil means that there are no other nodes.
	// It may be called at any time, from any goroutine.
	Format func() FormatVersion
	// Cluster is the identity of the cluster for an adapter with nodes: all, which gets it from the master.
	Cluster func() string
	// InFlight is what the mirror held when the term was sealed, except for Backlog, which may be nil.
	InFlight []Entry
	Backlog  *Backlog
	// Stopped are workflows that must not start, in addition to those that have a memo in InFlight.
	Stopped []string
	// Finished reports whether the mirror remembers a message as done, and changes nothing. nil means that it remembers none.
	Finished func(ctx context.Context, messageID string) (bool, error)
	// FinishedOf is Finished for many messages in one request, and returns those that are done. It may be nil.
	FinishedOf func(ctx context.Context, messageIDs []string) ([]string, error)
	// Receipt returns the receipt of a message that the mirror remembers as done; "" if it has none. nil means that it keeps none.
	Receipt func(ctx context.Context, messageID string) (string, error)
	// Payload returns that of an entry of the mirror, or nil if there is no such entry. It is nil, or always fails, if the mirror cannot do that.
	Payload func(ctx context.Context, id string) ([]byte, error)
	// VacantSince is the last sign of life of the previous master; zero if there was none. No node is known to have worked since.
	VacantSince time.Time
	// Succeeds is set if the previous master was another node. That node may have finished messages of this node's store so long ago that
	// their ids have left the dedupe window.
	Succeeds bool
	// FellSilent is set if the previous master has timed out. It may have been cut off, and still be alive.
	FellSilent bool
	// Incomplete is set if the mirror may lack what the previous master has committed.
	Incomplete bool
	// MissingTerm is 0, or the number of that master's term if the mirror has nothing of it.
	MissingTerm uint64
	// Unproven is the previous term if its master may have begun with an incomplete mirror, which only that master could detect.
	Unproven string
	// SkippedTerm is 0, or the number of a term that this node has seen and the mirror lacks. Earlier masters may have been given it too.
	SkippedTerm uint64
	// RepeatsUntil is zero unless the cluster was restored from a backup. The lost cluster may have delivered any message that is received
	// before it.
	RepeatsUntil time.Time
	// AtRest is called by Stop when no message is under way any more and Mirror will not be written again, before the components are
	// stopped. It must not block. It may be nil.
	AtRest func()
}

// Backlog is a cluster.Backlog as the adapter gets it.
type Backlog struct {
	Families []uint64
	Counts   map[string]uint64
	// Queued has the size of the members of each queue, which are not in Counts.
	Queued map[string]uint64
	// Load may be called once. If it fails before ctx has ended, it has shut the gate.
	Load func(ctx context.Context) ([]Entry, error)
	// Members, if it is not nil, is called once after Load, and passes on the members that Load has left out. It fails like Load.
	Members func(ctx context.Context, take func([]Entry)) error
}

// Gate is checked before a message is received, and before each service that may have a side effect, each produce and each acknowledgement.
type Gate interface {
	// Check returns nil while this node may work, else an error that wraps ErrGateShut and says why. It costs
	// one clock read.
	Check() error
	// Context ends when the gate closes. Work that has passed the gate runs under it. The engine calls it once, at the start, so a new
	// context requires a new Adapter.
	Context() context.Context
	// Term is the term for which the gate was opened, as "number:node". Every produce carries it.
	Term() string
}
