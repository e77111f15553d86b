// Package clusterproto converts the types of package cluster to protobuf messages and back, for all packages that send or keep them: the
// contract with the plugins, the datagrams of the election, the streams of the mirror and its store. What is missing in a message becomes a
// zero value.
package clusterproto

import (
	"math"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
	clusterv1 "github.com/understudy-ha/understudy/proto/gen/understudy/cluster/v1"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// ToTerm reads a message.
func ToTerm(m *clusterv1.Term) cluster.Term {
	return cluster.Term{Number: m.GetNumber(), Node: m.GetNodeId()}
}

// ToPosition reads a message.
func ToPosition(m *clusterv1.Position) cluster.Position {
	return cluster.Position{Term: ToTerm(m.GetTerm()), Index: m.GetIndex()}
}

// FromInSyncSet makes a message, nil if there is no set.
func FromInSyncSet(s cluster.InSyncSet) *clusterv1.InSyncSet {
	if s.IsZero() && s.Version == 0 && len(s.Members)+len(s.Before) == 0 {
		return nil
	}
	return &clusterv1.InSyncSet{Term: s.Term.Proto(), Version: s.Version, NodeIds: s.Members, Before: s.Before}
}

// ToInSyncSet reads a message.
func ToInSyncSet(m *clusterv1.InSyncSet) cluster.InSyncSet {
	return cluster.InSyncSet{Term: ToTerm(m.GetTerm()), Version: m.GetVersion(), Members: m.GetNodeIds(), Before: m.GetBefore()}
}

// FromTime gives milliseconds since 1970, 0 for the zero time.
func FromTime(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMilli()
}

// ToTime reads milliseconds since 1970.
func ToTime(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms).UTC()
}

// Enum converts a protobuf enum to the Go type with the same numbers. A number outside that type's range becomes 0.
func Enum[To ~uint8, From ~int32](n From) To {
	if n < 0 || n > math.MaxUint8 {
		return 0
	}
	return To(n)
}

// FromOp fills a protobuf message, which the caller may reuse.
func FromOp(op *cluster.Op, to *mirrorv1.Op) {
	to.Kind = mirrorv1.OpKind(op.Kind)
	to.MessageId, to.WorkflowId, to.StepId = op.MessageID, op.WorkflowID, op.Step
	to.Payload, to.HasPayload = op.Payload, op.Payload != nil
	to.TimeUnixMillis, to.Reason, to.Receipt = FromTime(op.Time), op.Reason, op.Receipt
}

// ToOp reads a message.
func ToOp(m *mirrorv1.Op) cluster.Op {
	op := cluster.Op{
		Kind: Enum[cluster.OpKind](m.GetKind()), MessageID: m.GetMessageId(), WorkflowID: m.GetWorkflowId(), Step: m.GetStepId(),
		Payload: m.GetPayload(), Time: ToTime(m.GetTimeUnixMillis()), Reason: m.GetReason(), Receipt: m.GetReceipt(),
	}
	switch {
	case !m.GetHasPayload():
		op.Payload = nil
	case op.Payload == nil:
		op.Payload = []byte{}
	}
	return op
}

// FromEntry makes a message.
func FromEntry(e *cluster.Entry) *mirrorv1.Entry { return new(EntryBuffer).From(e) }

// EntryBuffer is the memory for the message of one entry.
type EntryBuffer struct {
	entry             mirrorv1.Entry
	position, arrival positionBuffer
}

type positionBuffer struct {
	position clusterv1.Position
	term     clusterv1.Term
}

func (b *positionBuffer) from(p cluster.Position) *clusterv1.Position {
	b.term.Number, b.term.NodeId = p.Term.Number, p.Term.Node
	if b.position.Term, b.position.Index = &b.term, p.Index; p.Term.IsZero() {
		b.position.Term = nil
	}
	return &b.position
}

// From returns a message that is valid until the next call.
func (b *EntryBuffer) From(e *cluster.Entry) *mirrorv1.Entry {
	b.entry = mirrorv1.Entry{
		MessageId: e.MessageID, WorkflowId: e.WorkflowID, State: mirrorv1.EntryState(e.State), StepId: e.Step, Payload: e.Payload,
		ReceivedUnixMillis: FromTime(e.Received), ChangedUnixMillis: FromTime(e.Changed), Position: b.position.from(e.Position), Reason: e.Reason,
		PossibleDuplicate: e.PossibleDuplicate, Released: e.Released, FinishedElsewhere: e.FinishedElsewhere, Receipt: e.Receipt,
	}
	if e.Arrival != (cluster.Position{}) {
		b.entry.Arrival = b.arrival.from(e.Arrival)
	}
	return &b.entry
}

// ToEntry reads a message.
func ToEntry(m *mirrorv1.Entry) cluster.Entry {
	return cluster.Entry{
		MessageID: m.GetMessageId(), WorkflowID: m.GetWorkflowId(), State: Enum[cluster.EntryState](m.GetState()), Step: m.GetStepId(),
		Payload: m.GetPayload(), Received: ToTime(m.GetReceivedUnixMillis()), Changed: ToTime(m.GetChangedUnixMillis()),
		Position: ToPosition(m.GetPosition()), Reason: m.GetReason(), PossibleDuplicate: m.GetPossibleDuplicate(),
		Released: m.GetReleased(), FinishedElsewhere: m.GetFinishedElsewhere(), Arrival: ToPosition(m.GetArrival()), Receipt: m.GetReceipt(),
	}
}
