package mirror

import (
	"context"
	"time"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/plugins/contract"
)

var _ contract.Reconciler = (*mirror)(nil)

// FinishedElsewhere implements contract.Reconciler.
func (m *mirror) FinishedElsewhere(ctx context.Context, report func(contract.FinishedElsewhere)) error {
	r, err := m.current()
	if err != nil {
		return err
	}
	return r.replicator.FinishedElsewhere(ctx, func(found cachesync.Elsewhere) {
		report(contract.FinishedElsewhere{
			NodeID: found.Peer, InFlight: finishedTo(found.InFlight), Twice: finishedTo(found.Twice),
			TwiceCount: uint64(found.TwiceCount), Unknown: uint64(found.Unknown),
		})
	})
}

func finishedTo(in []ledger.Finished) []contract.FinishedMessage {
	out := make([]contract.FinishedMessage, 0, len(in))
	for _, f := range in {
		out = append(out, contract.FinishedMessage{
			MessageID: f.MessageID, Position: f.Position, Time: time.UnixMilli(f.UnixMilli),
		})
	}
	return out
}
