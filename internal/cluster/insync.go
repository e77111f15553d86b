package cluster

import (
	"cmp"
	"fmt"
	"slices"
)

// InSyncSet is the set of nodes whose mirrors have every committed change, as determined by a master.
type InSyncSet struct {
	// Term is the term of the master that created the set. Version orders the sets within that term.
	Term    Term
	Version uint64
	// Members are node ids, sorted. There are none if the master has no mirror. The vote files of nodes call them IDs.
	Members []string `json:"IDs"`
	// Before are the members of the previous set, which applies until this one takes effect; empty once it has.
	Before []string
}

// IsZero reports whether s is the zero set.
func (s InSyncSet) IsZero() bool { return s.Term.IsZero() }

// Has reports whether a node is in it.
func (s InSyncSet) Has(node string) bool { return slices.Contains(s.Members, node) }

// Stamp returns the key by which sets are ordered.
func (s InSyncSet) Stamp() SetStamp { return SetStamp{Term: s.Term, Version: s.Version} }

// Supersedes reports whether s is newer than other, or is the same set and has since taken effect.
func (s InSyncSet) Supersedes(other InSyncSet) bool {
	later := s.Stamp().Compare(other.Stamp())
	return later > 0 || later == 0 && len(s.Before) < len(other.Before)
}

// String gives term/version and the members, or "none".
func (s InSyncSet) String() string {
	if s.IsZero() {
		return "none"
	}
	return fmt.Sprintf("%v/%d %v", s.Term, s.Version, s.Members)
}

// SetStamp orders in-sync sets: by term, then by version.
type SetStamp struct {
	Term    Term
	Version uint64
}

// Compare is negative if s was made before other.
func (s SetStamp) Compare(other SetStamp) int {
	return cmp.Or(s.Term.Compare(other.Term), cmp.Compare(s.Version, other.Version))
}

// IsZero reports whether s is the stamp of the zero set.
func (s SetStamp) IsZero() bool { return s.Term.IsZero() }
