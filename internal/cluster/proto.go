package cluster

import clusterv1 "github.com/understudy-ha/understudy/proto/gen/understudy/cluster/v1"

// These two methods are part of the public plugin API. All other conversions are in package clusterproto.

// Proto returns the term as messages carry it, nil for the zero term.
func (t Term) Proto() *clusterv1.Term {
	if t.IsZero() {
		return nil
	}
	return &clusterv1.Term{Number: t.Number, NodeId: t.Node}
}

// Proto returns the position as messages carry it.
func (p Position) Proto() *clusterv1.Position {
	return &clusterv1.Position{Term: p.Term.Proto(), Index: p.Index}
}
