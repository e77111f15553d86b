package worker

import (
	"context"
	"sync/atomic"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
)

// response keeps the first response that a step makes, until the core has it sent or discarded. A nil *response belongs to a message
// without a sender that waits for one.
type response struct {
	send func(ports.Response)
	made atomic.Pointer[ports.Response]
}

func newResponse(delivered ports.Batch) *response {
	if request, is := delivered.(ports.Request); is {
		if send := request.Responder(); send != nil {
			return &response{send: send}
		}
	}
	return nil
}

// in returns the context for the call of a step.
func (r *response) in(ctx context.Context) context.Context {
	if r == nil {
		return ctx
	}
	return ports.WithResponses(ctx, func(made ports.Response) { r.made.CompareAndSwap(nil, &made) })
}

func (r *response) isMade() bool { return r != nil && r.made.Load() != nil }
