// Package cluster defines the plain data types that all parts of a node share: terms, mirror positions, in-sync sets, and the messages in
// flight.
package cluster

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Term identifies one period in which a node is master. Terms are ordered by number, then by node, and never reused.
type Term struct {
	Number uint64
	Node   string
}

// Compare is negative if t came before other, zero if both are the same.
func (t Term) Compare(other Term) int {
	return cmp.Or(cmp.Compare(t.Number, other.Number), strings.Compare(t.Node, other.Node))
}

// Less reports whether t came before other.
func (t Term) Less(other Term) bool { return t.Compare(other) < 0 }

// IsZero reports whether t is the zero term.
func (t Term) IsZero() bool { return t == Term{} }

// String gives number:node, the form that log lines and produced messages carry; "none" for the zero term.
func (t Term) String() string {
	if t.IsZero() {
		return "none"
	}
	return strconv.FormatUint(t.Number, 10) + ":" + t.Node
}

// Position is a position in the mirror's log. Each term has one writer, so two mirrors at the same position have the same content.
type Position struct {
	// Term is the term in which the last change was written.
	Term Term
	// Index counts the changes of all terms from 1; 0 is the empty mirror.
	Index uint64
}

// Compare orders positions by term, then by index.
func (p Position) Compare(other Position) int {
	return cmp.Or(p.Term.Compare(other.Term), cmp.Compare(p.Index, other.Index))
}

// Less reports whether p came before other.
func (p Position) Less(other Position) bool { return p.Compare(other) < 0 }

// String gives number:node/index.
func (p Position) String() string { return p.Term.String() + "/" + strconv.FormatUint(p.Index, 10) }

// HeardAge is the age of the last contact with a node.
type HeardAge struct {
	NodeID string
	Age    time.Duration
}

// Liveness identifies the TCP listener that a host process keeps open for as long as it may be working, so that other nodes detect its
// exit. The zero value means that there is none.
type Liveness struct {
	// Address is an IP address and a port, as other nodes reach them.
	Address string
	// Process is a random id of the host process.
	Process uint64
}

// Hello returns the greeting that the listener sends on each connection; see proto/understudy/failover/v1. term is the number of the gate's
// term, and open is how long the gate stays open without a renewal. Less than a millisecond means that the gate is closed.
func (l Liveness) Hello(node, cluster string, term uint64, open time.Duration) string {
	hello := fmt.Sprintf("UNDERSTUDY-LIVENESS\t1\t%016x\t%s\t%s", l.Process, node, cluster)
	if open >= time.Millisecond {
		hello += fmt.Sprintf("\t%d\t%d", term, open.Milliseconds())
	}
	return hello + "\n"
}
