// Package entryops converts an entry of the mirror to the changes that recreate it.
package entryops

import "github.com/understudy-ha/understudy/internal/cluster"

// Of returns the changes that lead to an entry. The first is its reception. A crash may cut them off anywhere, so the mark of a possible
// duplicate comes next. Such an entry ends in the state EntryProducing unless it has a step, is released or is held.
func Of(e *cluster.Entry) []cluster.Op {
	ops := []cluster.Op{{
		Kind: cluster.OpReceived, MessageID: e.MessageID, WorkflowID: e.WorkflowID, Payload: e.Payload, Time: e.Received, Receipt: e.Receipt,
	}}
	add := func(needed bool, op cluster.Op) {
		if op.MessageID, op.Time = e.MessageID, e.Changed; needed {
			ops = append(ops, op)
		}
	}
	add(e.PossibleDuplicate, cluster.Op{Kind: cluster.OpProducing})
	add(e.Step != "", cluster.Op{Kind: cluster.OpStepped, Step: e.Step})
	add(e.FinishedElsewhere, cluster.Op{Kind: cluster.OpElsewhere, Receipt: e.Receipt})
	add(e.Released, cluster.Op{Kind: cluster.OpResumed})
	add(e.State == cluster.EntryProducing, cluster.Op{Kind: cluster.OpProducing})
	add(e.State == cluster.EntryHeld, cluster.Op{Kind: cluster.OpHeld, Reason: e.Reason})
	return ops
}
