package election

import (
	"cmp"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// Standing holds the values by which candidates are ranked.
type Standing struct {
	// InSync is true if the mirror holds every commit of the master. Mirrors that are in sync are not ranked by position: their positions
	// advance at different moments, and no commit depends on the difference.
	InSync   bool
	Mirror   cluster.Position
	Handicap uint32
	Priority int
}

// Compare is positive if s should lead rather than other. Two nodes may be equal; the greater id then leads,
// which agrees with the order of terms.
func (s Standing) Compare(other Standing) int {
	if s.InSync != other.InSync {
		if s.InSync {
			return 1
		}
		return -1
	}
	mirror := 0
	if !s.InSync {
		mirror = s.Mirror.Compare(other.Mirror)
	}
	return cmp.Or(mirror, cmp.Compare(other.Handicap, s.Handicap), cmp.Compare(s.Priority, other.Priority))
}

// outranks is the total order of candidates.
func outranks(a Standing, idA string, b Standing, idB string) bool {
	return cmp.Or(a.Compare(b), cmp.Compare(idA, idB)) > 0
}

// Heard is the latest heartbeat of a master that a node has received, directly or through the report of a peer.
type Heard struct {
	Term cluster.Term
	// Sequence counts the heartbeats of a term.
	Sequence uint64
	// Age is the time from the receipt of the heartbeat to the sending of this message.
	Age time.Duration
}
