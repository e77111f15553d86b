// Package rollout decides how the nodes of a cluster arrive at one release. It does no I/O.
//
// A deployment is a [Record]. Records are totally ordered, and a node only ever replaces its record by a newer one. Each node polls the
// others and activates the newest deployment that it finds ([Follower]), so the cluster converges whichever node crashes. The node that
// deploys ([Deployment]) therefore keeps no durable state: it checks the release, activates it in a safe order, and reports the result.
// Going back is one more record ([Record.Undo]).
package rollout

import (
	"cmp"
	"time"
)

// Record describes how a node came to its release.
type Record struct {
	// Serial and Node identify a change. Serial is above all that its author could see, and at least the time in milliseconds, which
	// orders changes that could not see each other.
	Serial int64  `json:"serial"`
	Node   string `json:"node,omitempty"`
	// Undone is set if the deployment has failed. Digest is then the release from before it.
	Undone bool   `json:"undone,omitempty"`
	Digest string `json:"digest"`
	// Replaces is the release that the master had before a deployment, or the node before reload --previous.
	Replaces string `json:"replaces,omitempty"`
	// Deployed is false for a reload or a start, which other nodes do not follow.
	Deployed bool `json:"deployed,omitempty"`
	// Back is set for a return to an earlier release, which discards the later ones.
	Back bool   `json:"back,omitempty"`
	By   string `json:"by,omitempty"`
	// Channel is set for a deployment that changes only this channel.
	Channel string `json:"channel,omitempty"`
	// History encodes the Channels and the Lineage. It is a text, so that records can be compared.
	History string `json:"history,omitempty"`
	// Example is set while a node runs the unedited example of bootstrap init, which yields to any other release.
	Example bool `json:"-"`
}

// Adopt returns the record of a node that replaces its example by the release of a peer. Like a deployment it overrides the node's files,
// but it has no serial, so only nodes with the example follow it.
func Adopt(digest string) Record { return Record{Digest: digest, Replaces: digest, Deployed: true} }

// Adopted reports whether r is a result of Adopt. It may have inherited channels since.
func (r Record) Adopted() bool {
	r.History = ""
	return r == Adopt(r.Digest)
}

// After reports whether r replaces other.
func (r Record) After(other Record) bool {
	if other.Example && r.Adopted() {
		return true
	}
	if order := cmp.Or(cmp.Compare(r.Serial, other.Serial), cmp.Compare(r.Node, other.Node)); order != 0 {
		return order > 0
	}
	// Two nodes may undo one deployment.
	return r.Undone && (!other.Undone || other.Deployed && r.Digest > other.Digest)
}

// Undo returns the record that goes back from r to a release. It replaces r, and no later deployment.
func (r Record) Undo(digest string) Record {
	r.Undone, r.Back, r.Digest = true, true, digest
	return r
}

// NextSerial returns the serial of a change that follows r.
func (r Record) NextSerial(now time.Time) int64 { return max(r.Serial+1, now.UnixMilli()) }

// Refuse returns the record of a node that cannot activate r. A master at work undoes the deployment, because its own release is known to
// run. Any other node keeps its record, and tries again.
func Refuse(r, own Record, working bool) Record {
	if working && !r.Undone && !r.Adopted() {
		return r.Undo(own.Digest)
	}
	return own
}

// Peer is a live node that has an adapter.
type Peer struct {
	ID     string
	Master bool
	// Differs is set if its heartbeats name another release than this node's.
	Differs bool
	// Silent is set if it has not sent its record.
	Silent bool
	Record Record
}
