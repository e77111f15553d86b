// Package fencing decides which terms fence each other at a receiver that several clusters write to.
//
// The terms of different clusters cannot be compared, so a receiver keeps the newest term of each. Versions up to 0.3.0 and the programs of
// users name no cluster. Their terms may be those of any cluster, so they fence, and are fenced by, all others.
package fencing

import (
	"context"
	"maps"
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Cluster is a digest of the identity of a cluster, or Unnamed. Receivers store it, so the derivation must never change.
type Cluster string

// Unnamed is the Cluster of a writer that names none.
const Unnamed Cluster = ""

// ClusterOf returns the cluster that makes a call of a component.
func ClusterOf(ctx context.Context) Cluster {
	if node, is := component.HostFrom(ctx).(component.Clustered); is && node.Cluster() != "" {
		return Cluster(ports.DigestOf("fence", node.Cluster()).String())
	}
	return Unnamed
}

// MayBe reports whether two writers may belong to one cluster.
func (c Cluster) MayBe(other Cluster) bool { return c == other || c == Unnamed || other == Unnamed }

// Terms has the newest term of each cluster at one receiver. Beside it the receiver keeps the common term, which is the highest of all, and
// the only one that unnamed writers read and raise.
type Terms map[Cluster]component.Term

// AddCommon records the common term if an unnamed writer has stored it, and reports whether it did.
func (t Terms) AddCommon(common component.Term) bool {
	if !t[Unnamed].Less(common) || slices.Contains(slices.Collect(maps.Values(t)), common) {
		return false
	}
	t[Unnamed] = common
	return true
}

// Newest returns the term below which the writers of a cluster are fenced. For Unnamed that is the common term.
func (t Terms) Newest(c Cluster) (newest component.Term) {
	for other, term := range t {
		if c.MayBe(other) && newest.Less(term) {
			newest = term
		}
	}
	return newest
}
