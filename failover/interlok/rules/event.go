package rules

import (
	"time"

	"github.com/understudy-ha/understudy/failover/interlok/packet"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// Event is what Step takes: Tick, Received, HostChanged, HostLost, Resign or SaveFailed. Each carries its time, counted
// from an origin of the node's choice by a clock that never goes back.
type Event interface{ event() }

// Tick advances the time. It is due at Machine.Next; additional ticks are harmless.
type Tick struct{ At time.Duration }

// Received carries a ping from the network. At is its arrival time, which may be earlier than the previous event's.
type Received struct {
	At   time.Duration
	Ping packet.Ping
}

// HostChanged is the host's report; one is due at least once per HostDelay even if nothing has changed.
type HostChanged struct {
	At   time.Duration
	Host cluster.HostReport
}

// HostLost reports that the host has exited or disconnected.
type HostLost struct{ At time.Duration }

// Resign gives up a term. The host has closed its gate and stopped its work. A term that is not held is ignored.
type Resign struct {
	At   time.Duration
	Term cluster.Term
}

// SaveFailed reports that a SaveTerm could not be executed. The actions that followed it must not be executed either; this event is the
// next one.
type SaveFailed struct {
	At     time.Duration
	Reason string
}

func (Tick) event()        {}
func (Received) event()    {}
func (HostChanged) event() {}
func (HostLost) event()    {}
func (Resign) event()      {}
func (SaveFailed) event()  {}
