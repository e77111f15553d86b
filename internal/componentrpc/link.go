package componentrpc

import (
	"context"
	"errors"
	"fmt"
	"sync"

	componentv1 "github.com/understudy-ha/understudy/proto/gen/understudy/component/v1"
)

// link carries concurrent calls in both directions over one stream.
//
// Unlike a gRPC call, a call on a link does not end with its context. The cancellation is sent, and the caller waits for the answer. So
// the caller receives a delivery that has crossed the cancellation, learns which parts a cancelled Produce has written, and can rely on the
// callee having stopped.
type link struct {
	stream  stream
	handler handler
	// ended ends with the stream, and its cause is the reason.
	ended context.Context
	end   context.CancelCauseFunc
	// sending is held while the pieces of one frame are sent.
	sending sync.Mutex

	mu       sync.Mutex // guards the following fields
	lastID   uint64
	outgoing map[uint64]chan *componentv1.Answer
	incoming map[uint64]context.CancelCauseFunc
}

// handler is the part of a session that differs between the node and the plugin.
type handler interface {
	// accept is called in the order of the frames, and must not block. The function that it returns runs in its own goroutine, and
	// passes its result to link.answer.
	accept(ctx context.Context, id uint64, call *componentv1.Call) (serve func())
	// notice takes a frame that is no call, answer or cancellation.
	notice(frame *componentv1.Frame)
}

func newLink(ctx context.Context, stream stream, handler handler) *link {
	l := &link{
		stream: stream, handler: handler,
		outgoing: map[uint64]chan *componentv1.Answer{}, incoming: map[uint64]context.CancelCauseFunc{},
	}
	l.ended, l.end = context.WithCancelCause(ctx)
	return l
}

// run reads frames until the stream ends, and then waits for the incoming calls, which are cancelled. explain turns the stream's error
// into that of the outgoing calls.
func (l *link) run(explain func(error) error) {
	var serving sync.WaitGroup
	defer serving.Wait()
	for {
		frame, err := readFrame(l.stream)
		if err != nil {
			l.end(explain(err))
			return
		}
		switch id := frame.GetId(); body := frame.GetBody().(type) {
		case *componentv1.Frame_Call:
			ctx, cancel := context.WithCancelCause(l.ended)
			l.mu.Lock()
			l.incoming[id] = cancel
			l.mu.Unlock()
			if reason := body.Call.GetCanceled(); reason != nil {
				cancel(decodeFailure(reason))
			}
			serve := l.handler.accept(ctx, id, body.Call)
			serving.Go(func() {
				serve()
				l.cancelIncoming(id, nil)
			})
		case *componentv1.Frame_Cancel:
			l.cancelIncoming(id, decodeFailure(body.Cancel))
		case *componentv1.Frame_Answer:
			if waiting := l.takeOutgoing(id); waiting != nil {
				waiting <- body.Answer
			}
		default:
			l.handler.notice(frame)
		}
	}
}

func (l *link) cancelIncoming(id uint64, cause error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if cancel, found := l.incoming[id]; found {
		cancel(cause)
		delete(l.incoming, id)
	}
}

func (l *link) takeOutgoing(id uint64) chan *componentv1.Answer {
	l.mu.Lock()
	defer l.mu.Unlock()
	waiting := l.outgoing[id]
	delete(l.outgoing, id)
	return waiting
}

// send fails only for a frame that cannot be encoded. If the stream is broken, run detects that.
func (l *link) send(frame *componentv1.Frame) error {
	pieces, err := split(frame)
	l.sending.Lock()
	defer l.sending.Unlock()
	for _, piece := range pieces {
		if l.ended.Err() != nil || l.stream.Send(piece) != nil {
			break
		}
	}
	return err
}

// answer sends the answer to an incoming call. If that cannot be encoded, it sends the reason instead, and returns it.
func (l *link) answer(id uint64, answer *componentv1.Answer) error {
	err := l.send(&componentv1.Frame{Id: id, Body: &componentv1.Frame_Answer{Answer: answer}})
	if delivery := answer.GetDelivery(); err != nil && delivery != nil {
		err = fmt.Errorf("delivery %q: %w", delivery.GetId(), err)
	}
	if err != nil {
		_ = l.send(&componentv1.Frame{Id: id, Body: &componentv1.Frame_Answer{Answer: failed(err)}})
	}
	return err
}

// newID returns the number for an outgoing call.
func (l *link) newID() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lastID++
	return l.lastID
}

// call makes a call and waits for its answer or for the end of the stream. The error is that of the link, or the failure in the answer.
// If stopping ends meanwhile, the callee is notified.
func (l *link) call(ctx context.Context, id uint64, call *componentv1.Call, stopping <-chan struct{}) (*componentv1.Answer, error) {
	waiting := make(chan *componentv1.Answer, 1)
	l.mu.Lock()
	l.outgoing[id] = waiting
	l.mu.Unlock()
	defer l.takeOutgoing(id)
	call.Canceled = encodeFailure(context.Cause(ctx))
	if err := l.send(&componentv1.Frame{Id: id, Body: &componentv1.Frame_Call{Call: call}}); err != nil {
		return nil, err
	}
	for cancelled := ctx.Done(); ; {
		select {
		case answer := <-waiting:
			return answer, decodeFailure(answer.GetFailure())
		case <-cancelled:
			cancelled = nil
			_ = l.send(&componentv1.Frame{Id: id, Body: &componentv1.Frame_Cancel{Cancel: encodeFailure(context.Cause(ctx))}})
		case <-stopping:
			stopping = nil
			_ = l.send(&componentv1.Frame{Id: id, Body: &componentv1.Frame_Stopping{Stopping: &componentv1.Empty{}}})
		case <-l.ended.Done():
			if len(waiting) == 0 {
				return nil, context.Cause(l.ended) //nolint:contextcheck // the context of the link
			}
		}
	}
}

var errUnknownCall = errors.New("the call is not supported here; the node and the plugin are of different versions")
