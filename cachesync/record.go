package cachesync

import (
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// Record is an in-sync set as the mirrors store and exchange it. The master of a term creates that term's Records and is a member of each.
// It commits without a node only after all remaining members have acknowledged a Record that excludes the node.
type Record struct {
	// Members is never changed. Before is always empty: only the election needs it, and gets it from cluster.MirrorState.
	cluster.InSyncSet
	// AloneAfter is how long the master waits before it continues alone when all its standbys are silent.
	AloneAfter time.Duration
}

// Less reports whether r was made before other.
func (r Record) Less(other Record) bool { return r.Stamp().Compare(other.Stamp()) < 0 }
