package election

import (
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// Event is what Step takes: Tick, Received, OldLife, HostChanged, HostLost, HostExited, Resign, PeerGone, PeerLives, Leave, SaveFailed,
// SetPause or ChangeMembers.
// Each carries its time, counted from an origin of the node's choice by a clock that never goes back.
type Event interface{ event() }

// Tick says that time has passed. It is due whenever Machine.Next has come; more do no harm.
type Tick struct{ At time.Duration }

// Received is a message as it came from the network. At is when it came, which may lie before the last event. The machine
// does not change the message, and does not keep the pointer.
type Received struct {
	At      time.Duration
	Message *Message
}

// HostChanged is the host's report; one is due at least once per delay even if nothing has changed, because the machine vouches for the
// host only as long as it speaks. The report's Clock, Term and Heard are for the session with the host; the machine does not read them.
type HostChanged struct {
	At   time.Duration
	Host cluster.HostReport
}

// HostLost says that the host has gone, or has broken with this process: nothing is vouched for until it reports
// again.
type HostLost struct{ At time.Duration }

// HostExited reports that the kernel has confirmed the exit of the host process and of every program that it started. Unlike HostLost it
// proves that no work of this node is running, so a master resigns.
type HostExited struct{ At time.Duration }

// Resign gives up a term. The host has shut its gate and its work is at rest. A term that is not held is
// ignored.
type Resign struct {
	At   time.Duration
	Term cluster.Term
	// Successor is the node that shall lead next; empty if that is left to the order.
	Successor string
}

// Leave says that this node ends. The others need not wait until it is missed to know that.
type Leave struct{ At time.Duration }

// SetPause tells the whole cluster whether nodes may be promoted.
type SetPause struct {
	At time.Duration
	On bool
}

// ChangeMembers adds a voter or removes one; see Machine.Change for what becomes of it. With both names only Remove is
// removed, and only if Add could take its place; adding that node takes another event.
type ChangeMembers struct {
	At          time.Duration
	Remove, Add string
}

// PeerGone says that the process of a host is gone: the kernel that it ran on has closed its connection and
// refused another one. At is when it refused, which may lie before the last event. It may be the node's own host, if
// the node leads.
type PeerGone struct {
	At    time.Duration
	Watch Watch
}

// PeerLives is the answer to an Ask: the host's gate is open in that very term, and stays so for Open. Asked is when the question went
// out, so that what the answer took does not count.
type PeerLives struct {
	At, Asked time.Duration
	Watch     Watch
	Open      time.Duration
}

// SaveFailed says that a SaveTerm or SaveVote could not be executed. The actions that followed it must not be executed
// either, except a Demote: a broken disk must not keep a host at work. This event has to be the next one.
type SaveFailed struct {
	At     time.Duration
	Reason string
	// Done is how many of the last event's actions were done before.
	Done int
}

// OldLife is a message that does not count, because its sender has been heard with the greater boot number Boot.
type OldLife struct {
	At      time.Duration
	Message *Message
	Boot    uint64
}

func (Tick) event()          {}
func (Received) event()      {}
func (OldLife) event()       {}
func (HostChanged) event()   {}
func (HostLost) event()      {}
func (HostExited) event()    {}
func (PeerGone) event()      {}
func (PeerLives) event()     {}
func (Resign) event()        {}
func (Leave) event()         {}
func (SaveFailed) event()    {}
func (SetPause) event()      {}
func (ChangeMembers) event() {}
