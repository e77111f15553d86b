package host

import (
	"context"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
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
func (n *Node) adopt(ctx context.Context, m *masterState) {
	adopter, serves := m.plugin.(contract.Adopter)
	taker, takes := m.workload.(Taker)
	if serves && takes {
		m.adopting.Go(func() { n.followAdopted(ctx, adopter, taker, m.tally) })
	}
}

// followAdopted subscribes to adopted messages, and again whenever the stream breaks, until ctx ends. A message lost with the stream is
// still in the mirror, and the next Lead returns it.
func (n *Node) followAdopted(ctx context.Context, adopter contract.Adopter, taker Taker, tally *tally) {
	n.mirror.resubscribe(ctx, "what returning nodes held", func() error {
		return adopter.Adopted(ctx, func(entries []contract.Entry) {
			if len(entries) > 0 && ctx.Err() == nil {
				n.takeUp(ctx, taker, tally, entries)
			}
		})
	})
}

// takeUp passes the workload messages that the mirror has adopted.
func (n *Node) takeUp(ctx context.Context, taker Taker, tally *tally, in []contract.Entry) {
	taken := entries(in, nil)
	fresh, known := tally.adopt(taken)
	if err := taker.TakeUp(ctx, taken); err != nil {
		n.log.Warn("not every message that only a returning node held could be resumed; the mirror keeps them all for the next term",
			"messages", len(taken), "error", err)
		return
	}
	if fresh > 0 {
		n.log.Info("messages that only a returning node held are resumed", "messages", fresh)
	}
	if known > 0 {
		n.log.Warn("a returning node was producing messages that are in flight here, too: they are possible duplicates", "messages", known)
	}
}
