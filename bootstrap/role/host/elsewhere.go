package host

import (
	"context"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// Concluder is a Workload that can drop messages in flight that another node has finished.
type Concluder interface {
	// FinishedElsewhere returns when every message has been handled, soon after ctx ends, or when the workload has stopped.
	FinishedElsewhere(ctx context.Context, node string, messageIDs []string) (adapter.Concluded, error)
}

// concludeTimeout limits the wait for workers that are processing such messages. The workers have already been notified, and the report of
// the next returning node must not be delayed.
const concludeTimeout = 30 * time.Second

// conclude subscribes to the messages that returning nodes finished while cut off, and makes the workload drop its copies of them. It runs
// in the background in the same way as adopt.
func (n *Node) conclude(ctx context.Context, m *masterState) {
	reconciler, serves := m.plugin.(contract.Reconciler)
	if concluder, concludes := m.workload.(Concluder); serves && concludes {
		m.adopting.Go(func() {
			n.mirror.resubscribe(ctx, "what returning nodes have finished", func() error {
				return reconciler.FinishedElsewhere(ctx, func(found contract.FinishedElsewhere) {
					if ctx.Err() == nil {
						n.finishedElsewhere(ctx, concluder, m.term, found)
					}
				})
			})
		})
	}
}

// finishedElsewhere drops the messages that one returning node has finished, and reports the result.
func (n *Node) finishedElsewhere(ctx context.Context, concluder Concluder, term contract.Term, found contract.FinishedElsewhere) {
	ids := make([]string, 0, len(found.InFlight))
	for _, f := range found.InFlight {
		ids = append(ids, f.MessageID)
	}
	r := &ReturnReport{From: found.NodeID, Unknown: int(found.Unknown), TwiceCount: int(found.TwiceCount)}
	for _, f := range found.Twice {
		r.Twice = append(r.Twice, f.MessageID)
	}
	if len(ids) > 0 {
		seeing, cancel := context.WithTimeout(ctx, concludeTimeout)
		done, err := concluder.FinishedElsewhere(seeing, found.NodeID, ids)
		cancel()
		if err != nil {
			n.log.Warn("messages that a returning node had finished could not be dropped here: they may be duplicated, or wait for an operator",
				"node", found.NodeID, "error", err)
		}
		r.DroppedCount, r.Dropped = len(done.Dropped), done.Dropped
		r.TwiceCount += len(done.Twice)
		r.Twice = append(done.Twice, r.Twice...)
		if len(done.Pending) > 0 {
			n.log.Warn("messages that a returning node had finished are still with their workers here", "node", found.NodeID,
				"message_ids", firstOf(done.Pending))
		}
	}
	if r.Twice = firstOf(r.Twice); r.TwiceCount > 0 {
		n.log.Warn("messages were finished by two nodes: their receiver has perhaps got them twice", "node", found.NodeID,
			"count", r.TwiceCount, "message_ids", r.Twice)
	}
	r.Dropped = firstOf(r.Dropped)
	c := n.change(Returned, term, "node "+found.NodeID+" has come back, and had finished messages as a separate master")
	c.Returned = r
	n.report(c)
}

// firstOf truncates a list of ids for a report.
func firstOf(ids []string) []string { return ids[:min(len(ids), maxUnfinishedNames)] }
