package host

import (
	"context"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// Taker is a Workload that accepts adopted messages while it runs. With any other workload they wait for the next term.
type Taker interface {
	// TakeUp returns once it has decided how to handle each message, not when the messages are done. It also returns soon after ctx ends,
	// and immediately if the workload has stopped.
	TakeUp(ctx context.Context, entries []ports.Entry) error
}

// adopt passes the running workload the messages that only a returning node had. A former master that ran without standbys may have
// messages that no other node received; the mirror adopts them while this node is master.
//
// adopt runs in the background until ctx ends. Wait for m.adopting only after the workload has stopped, because only that is certain to end
// a TakeUp.
func (m *masterTerm) adopt(ctx context.Context) {
	adopter, serves := m.plugin.(contract.Adopter)
	taker, takes := m.workload.(Taker)
	if serves && takes {
		m.adopting.Go(func() { m.followAdopted(ctx, adopter, taker) })
	}
}

// followAdopted subscribes to adopted messages, and again whenever the stream breaks, until ctx ends. A message lost with the stream is
// still in the mirror, and the next Lead returns it.
func (m *masterTerm) followAdopted(ctx context.Context, adopter contract.Adopter, taker Taker) {
	m.mirror.resubscribe(ctx, "what returning nodes held", func() error {
		return adopter.Adopted(ctx, func(entries []contract.Entry) {
			if len(entries) > 0 && ctx.Err() == nil {
				m.takeUp(ctx, taker, entries)
			}
		})
	})
}

// takeUp passes the workload messages that the mirror has adopted.
func (m *masterTerm) takeUp(ctx context.Context, taker Taker, in []contract.Entry) {
	taken := entries(in, nil)
	fresh, known := m.tally.adopt(taken)
	if err := taker.TakeUp(ctx, taken); err != nil {
		m.log.Warn("not every message that only a returning node held could be resumed; the mirror keeps them all for the next term",
			"messages", len(taken), "error", redact.WithoutValues(err))
		return
	}
	if m.isCompletedBy(in) && m.mirror.Gap(m.term) != "" {
		m.mirror.reportGap(m.term, "")
		m.log.Info("the previous master has returned, and this node now has all of its messages")
	}
	if fresh > 0 {
		m.log.Info("messages that only a returning node held are resumed", "messages", fresh)
	}
	if known > 0 {
		m.log.Warn("a returning node was producing messages that are in flight here, too: they are possible duplicates", "messages", known)
	}
}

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
func (m *masterTerm) conclude(ctx context.Context) {
	reconciler, serves := m.plugin.(contract.Reconciler)
	if concluder, concludes := m.workload.(Concluder); serves && concludes {
		m.adopting.Go(func() {
			m.mirror.resubscribe(ctx, "what returning nodes have finished", func() error {
				return reconciler.FinishedElsewhere(ctx, func(found contract.FinishedElsewhere) {
					if ctx.Err() == nil {
						m.finishedElsewhere(ctx, concluder, found)
					}
				})
			})
		})
	}
}

// finishedElsewhere drops the messages that one returning node has finished, and reports the result.
func (m *masterTerm) finishedElsewhere(ctx context.Context, concluder Concluder, found contract.FinishedElsewhere) {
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
			m.log.Warn("messages that a returning node had finished could not be dropped here: they may be duplicated, or wait for an operator",
				"node", found.NodeID, "error", redact.WithoutValues(err))
		}
		r.DroppedCount, r.Dropped = len(done.Dropped), done.Dropped
		r.TwiceCount += len(done.Twice)
		r.Twice = append(done.Twice, r.Twice...)
		if len(done.Pending) > 0 {
			m.log.Warn("messages that a returning node had finished are still with their workers here", "node", found.NodeID,
				"message_ids", firstOf(done.Pending))
		}
	}
	if r.Twice = firstOf(r.Twice); r.TwiceCount > 0 {
		m.log.Warn("messages were finished by two nodes: their receiver has perhaps got them twice", "node", found.NodeID,
			"count", r.TwiceCount, "message_ids", r.Twice)
	}
	r.Dropped = firstOf(r.Dropped)
	c := m.reports.change(Returned, m.term, "node "+found.NodeID+" has come back, and had finished messages as a separate master")
	c.Returned = r
	m.reports.add(c)
}

// firstOf truncates a list of ids for a report.
func firstOf(ids []string) []string { return ids[:min(len(ids), maxUnfinishedNames)] }
