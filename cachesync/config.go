package cachesync

import (
	"errors"
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/property"
)

// Mode says when a change is committed.
type Mode string

// The modes.
const (
	// Sync: when every in-sync standby has it.
	Sync Mode = "sync"
	// Async: at once.
	Async Mode = "async"
)

// AlonePolicy says what a master does when too few standbys are in sync.
type AlonePolicy string

// Wait commits nothing until enough standbys are in sync. With the other policy, "go-on", the master logs a warning and goes on.
const Wait AlonePolicy = "wait"

// Config is how a Replicator behaves.
type Config struct {
	// NodeID is this node's id.
	NodeID string
	Mode   Mode
	// LagTimeout is how long a standby may be silent before the master goes on without it, and how long a
	// standby that hears nothing believes to be in sync.
	LagTimeout time.Duration
	// AloneAfter is how long all standbys may be silent before the master goes on alone; never less than LagTimeout. A
	// standby that hears nothing may believe for as long that its master has not, so it should be longer than a takeover
	// takes.
	AloneAfter time.Duration
	// MinInSync is the number of standbys in sync below which Alone says what to do.
	MinInSync int
	Alone     AlonePolicy
	// SealTimeout is how long a new master waits for each peer to say how far it is.
	SealTimeout time.Duration
	// Backlog is how many bytes of changes may wait for the slowest standby in sync before Commit blocks. For one that joins as
	// many are kept, or as many as its snapshot has; then it gets a newer one.
	Backlog int
	// MessageBytes bounds the batches and the parts of snapshots; a single large entry may exceed it.
	MessageBytes int
	Limits       ledger.Limits
}

// ConfigFrom takes the properties of the mirror. NodeID is empty.
func ConfigFrom(v property.Values) Config {
	return Config{
		Mode: Mode(v.String("cachesync.mode")), LagTimeout: v.Duration("cachesync.lag.timeout"),
		AloneAfter: v.Duration("cachesync.alone.after"), MinInSync: v.Int("cachesync.min.insync"), Alone: AlonePolicy(v.String("cachesync.alone")),
		Limits:      ledger.Limits{DedupeCount: v.Int("cachesync.dedupe.count"), DedupeTime: v.Duration("cachesync.dedupe.time")},
		SealTimeout: 500 * time.Millisecond, Backlog: 64 << 20, MessageBytes: 1 << 20,
	}
}

// Validate reports every fault, by the key of the property that it comes from.
func (c Config) Validate() error {
	var faults []error
	fault := func(format string, args ...any) { faults = append(faults, fmt.Errorf(format, args...)) }
	if c.NodeID == "" {
		fault("node.id: must not be empty")
	}
	faults = append(faults,
		property.Check("cachesync.mode", c.Mode),
		property.Check("cachesync.lag.timeout", c.LagTimeout),
		property.Check("cachesync.alone.after", c.AloneAfter),
		property.Check("cachesync.min.insync", c.MinInSync),
		property.Check("cachesync.alone", c.Alone),
		property.Check("cachesync.dedupe.count", c.Limits.DedupeCount),
		property.Check("cachesync.dedupe.time", c.Limits.DedupeTime),
	)
	if c.SealTimeout <= 0 {
		fault("seal timeout: %v: want more than 0", c.SealTimeout)
	}
	if c.Backlog <= 0 {
		fault("backlog: %d bytes: want more than 0", c.Backlog)
	}
	if c.MessageBytes <= 0 {
		fault("message bytes: %d: want more than 0", c.MessageBytes)
	}
	return errors.Join(faults...)
}

// minSize is the number of nodes without which a master does not go on, itself included.
func (c Config) minSize() int {
	if c.Alone == Wait {
		return c.MinInSync + 1
	}
	return 1
}

func (c Config) aloneAfter() time.Duration { return max(c.AloneAfter, c.LagTimeout) }
