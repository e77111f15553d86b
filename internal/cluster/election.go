package cluster

import "time"

// HostReport is the state of a host, as it reports it to the election.
//
// GateOpen and AtRest are never both true. Both are false while work is about to begin, and while it is being stopped after the gate has
// closed. MirrorKnown is true whenever NoMirror is.
type HostReport struct {
	// Clock is a reading of the host's clock. The election returns it as EchoClock.
	Clock time.Duration
	// GateOpen is set while work of Term may be in progress.
	GateOpen bool
	Term     Term
	// AtRest is set if no work is in progress or about to begin.
	AtRest bool
	// Heard is the last term for which the host has received its promotion in this session; zero if none. It is nil for an older host,
	// which does not report it.
	Heard *Term
	// CanLead is set if the workload could start on this node. Otherwise Reason explains why not.
	CanLead bool
	Reason  string
	Mirror  Position
	// MirrorInSync is set if the mirror has everything that the master has committed.
	MirrorInSync bool
	// Liveness is the host's liveness socket; zero if it has none.
	Liveness Liveness
	// Later is a term higher than this node's that its mirror or one of its receivers has seen; zero if none.
	Later Term
	// AdapterDigest is the digest of the adapter file after a reload; empty while the file is that of the start.
	AdapterDigest string
	// Set is the mirror's latest in-sync set; on a master, the set that it wants recorded. Zero if none. Its slices are immutable.
	Set InSyncSet
	// MirrorKnown is set if the mirror has reported its state, or there is no mirror. NoMirror is set in the latter case.
	MirrorKnown, NoMirror bool
	// MirrorAddress is where the mirrors of the other nodes reach this one; empty if they discover it themselves.
	MirrorAddress string
	// Forms is the newest format version that the host supports, which the election passes on to the other nodes. 0 stands for version
	// 0.1.0, which does not report one.
	Forms uint32
	// Handicap ranks nodes whose mirrors are equally complete: the lowest leads, whatever the priorities are. It excludes no node.
	Handicap uint32
	// Fitness has at most MaxFitness bytes, which the election passes to the other hosts unread. A change is sent at once.
	Fitness string
	// ShortLease asks for a lease of only this length, so that a lost machine is replaced sooner; 0 for the full one. An election may ignore it.
	ShortLease time.Duration
}

// MaxFitness is the greatest length of HostReport.Fitness.
const MaxFitness = 1024

// Handover is the election's request that the master hand its role to another node.
type Handover struct {
	To string
	// Reason is a human-readable explanation.
	Reason string
}

// Difference is a setting that has another value on another node: its property key and both values.
type Difference struct{ Setting, There, Here string }
