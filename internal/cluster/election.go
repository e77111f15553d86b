package cluster

import "time"

// HostReport is the state of a host, as it reports it to the election.
//
// GateOpen and AtRest are never both true. Both are false while work is about to begin, and while it comes to an end behind a shut gate.
// MirrorKnown is true whenever NoMirror is.
type HostReport struct {
	// Clock is the host's own clock; it comes back in the EchoClock of the election's answer.
	Clock time.Duration
	// GateOpen: work of Term may be under way.
	GateOpen bool
	Term     Term
	// AtRest: nothing is under way, nor about to begin.
	AtRest bool
	// Heard is the last term in which the host has heard of its promotion in this session; zero if none, nil if the host is of an earlier
	// build, which does not say.
	Heard *Term
	// CanLead: the workload could start here; Reason says why not.
	CanLead bool
	Reason  string
	Mirror  Position
	// MirrorInSync: the mirror holds what the master has committed.
	MirrorInSync bool
	// Liveness is where the host's life can be watched; zero if nowhere.
	Liveness Liveness
	// Later is a term after this node's own, of which its mirror or a receiver of its work has heard; zero if none.
	Later Term
	// AdapterDigest is the digest of the adapter file after a reload; empty while the file is that of the start.
	AdapterDigest string
	// Set is the last in-sync set that the mirror knows; on a master, the one that it wants recorded. Zero if none. Its slices are never changed.
	Set InSyncSet
	// MirrorKnown: the mirror has reported its state, or there is none. NoMirror: there is none.
	MirrorKnown, NoMirror bool
	// MirrorAddress is where the mirrors of the other nodes reach this one; empty if they need not be told.
	MirrorAddress string
	// Forms is a number for the newest forms of data that the host understands; the other nodes are to be told. 0: those of version 0.1.0,
	// which does not say.
	Forms uint32
}

// Handover is the election's request that the master make room for another node.
type Handover struct {
	To string
	// Reason is for people.
	Reason string
}

// Difference is a setting that has another value on another node: its property key and both values.
type Difference struct{ Setting, There, Here string }
