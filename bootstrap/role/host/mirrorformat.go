package host

import (
	"context"
	"errors"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// relayFormat passes each format version of the cluster to the mirror, until ctx ends.
func (l *MirrorLink) relayFormat(ctx context.Context, plugin contract.CacheSync) {
	user, serves := plugin.(contract.FormatUser)
	if !serves {
		return
	}
	var sent ports.FormatVersion // the election reports this value until it has the real one
	for {
		format := l.election.forms()
		if format == sent {
			select {
			case <-l.election.formatChanged:
				continue
			case <-ctx.Done():
				return
			}
		}
		err := user.UseFormat(ctx, uint32(format)+1)
		switch {
		case err == nil:
			sent = format
		case errors.Is(err, contract.ErrNotServed), !wait.Sleep(ctx, l.opt.Election.Delay):
			return
		default:
			l.log.Warn("could not pass the cluster's format version to the mirror; retrying", "error", err)
		}
	}
}
