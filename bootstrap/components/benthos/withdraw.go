package benthos

import (
	"context"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"
	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/component"
)

// An output such as socket takes a message, and waits with it for its receiver. When the workflow stops, the next master can do that
// waiting, provided that this output has not sent the message and never will.

// isWithdrawable reports whether an output is known to hold a message unsent while it has no connection, and is not nested in another
// output.
func (r *Runtime) isWithdrawable(node *yaml.Node) bool {
	return node.Kind == yaml.MappingNode && len(node.Content) == 2 && r.is(holdsUntilConnected)(node.Content[0].Value)
}

// pollInterval is the pause between two checks of a connection that a message waits for.
const pollInterval = 5 * time.Millisecond

// mayWithdraw reports whether the batch can be taken back. Of several parts the output may have sent some before it lost its connection.
func (p *Producer) mayWithdraw(batch ports.Batch) bool {
	return p.traits.withdrawable && batch.Parts() == 1
}

// beginOrWithdraw is stream.begin, except that it returns component.ErrNotSent if the workflow stops before the output takes the batch.
func beginOrWithdraw(ctx context.Context, output *stream, messages service.MessageBatch) (result <-chan error, err error) {
	j := job{messages, make(chan error, 1)}
	select {
	case output.in <- j:
		return j.result, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-ports.CallOf(ctx).Stopping.Done():
	case <-output.ended:
	}
	return nil, component.ErrNotSent
}

// awaitOrWithdraw is stream.await, except that it returns component.ErrNotSent if there is no connection when the workflow stops.
func (p *Producer) awaitOrWithdraw(ctx context.Context, output *stream, result <-chan error) (over bool, err error) {
	select {
	case err := <-result:
		return true, err
	case <-ctx.Done():
		return false, ctx.Err()
	case <-ports.CallOf(ctx).Stopping.Done():
	case <-output.ended:
	}
	return p.withdraw(ctx, output, result)
}

// withdraw ends the output at once if it has no connection, and no other produce wants to wait for one. A write that the output has not
// settled by its end has not been sent.
func (p *Producer) withdraw(ctx context.Context, output *stream, result <-chan error) (over bool, err error) {
	p.leaving.Add(1)
	defer p.leaving.Add(-1)
	for {
		if output.unconnected() != nil && p.leaving.Load() == p.writing.Load() {
			_ = output.stop(ctx, 0)
		}
		select {
		case err := <-result:
			return true, err
		case <-ctx.Done():
			return false, ctx.Err()
		case <-time.After(pollInterval):
		}
		select {
		case <-output.ended:
			select {
			case err := <-result:
				return true, err
			default:
				return true, component.ErrNotSent
			}
		default:
		}
	}
}
