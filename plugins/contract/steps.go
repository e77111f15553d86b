package contract

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/understudy-ha/understudy/profiler"
	profilerv1 "github.com/understudy-ha/understudy/proto/gen/understudy/profiler/v1"
)

// stepSender sends steps over one stream for all calls, and opens a new one after that broke.
type stepSender struct {
	mu     sync.Mutex // guards what follows, and the order on the stream
	open   *stepStream
	closed bool

	// hearing tracks the goroutines that read the plugin's acknowledgements, one for each stream.
	hearing sync.WaitGroup
}

// maxStepsInMessage keeps a message far below the size that gRPC takes.
const maxStepsInMessage = 4096

// stepStream is one stream of steps.
type stepStream struct {
	rpc    profilerv1.AgentService_StepsClient
	cancel context.CancelFunc
	settle profiler.Settle
	// sent counts the events, also those of a send that is under way.
	sent atomic.Uint64
	// over is closed when the plugin will send no more acknowledgements; failure is the reason.
	over    chan struct{}
	failure error
}

// Export implements profiler.Export. The settle function of a stream's first call receives the totals for all events of that stream.
func (c *AgentClient) Export(ctx context.Context, events []profiler.StepEvent, dropped uint64, settle profiler.Settle) error {
	s := &c.steps
	s.mu.Lock()
	defer s.mu.Unlock()
	for first := true; first || len(events) > 0; first = false {
		part := events[:min(len(events), maxStepsInMessage)]
		events = events[len(part):]
		reused := s.open != nil
		err := c.sendStepsLocked(ctx, part, dropped, settle)
		if err != nil && reused && ctx.Err() == nil {
			// The stream broke at some time after the previous batch, so try this batch on a new stream.
			err = c.sendStepsLocked(ctx, part, dropped, settle)
		}
		if err != nil {
			return fromStatus(ctx, c.plugin, "steps", err)
		}
	}
	return nil
}

func (c *AgentClient) sendStepsLocked(ctx context.Context, events []profiler.StepEvent, dropped uint64, settle profiler.Settle) error {
	s := &c.steps
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case s.closed:
		return ErrGone
	case s.open == nil:
		life, cancel := context.WithCancel(c.life)
		rpc, err := c.rpc.Steps(life) //nolint:contextcheck // the stream outlives the call
		if err != nil {
			cancel()
			return err
		}
		stream := &stepStream{rpc: rpc, cancel: cancel, settle: settle, over: make(chan struct{})}
		s.open = stream
		s.hearing.Go(func() { c.hearSteps(stream) })
	}
	stream, n := s.open, uint64(len(events))
	// Send blocks if the plugin does not read, and can be cancelled only by cancelling the stream.
	stop := context.AfterFunc(ctx, stream.cancel)
	stream.sent.Add(n)
	err := stream.rpc.Send(&profilerv1.StepsRequest{Events: toSteps(events), Dropped: dropped})
	if stop() && err == nil {
		return nil
	}
	s.open = nil
	if err == nil {
		return nil // it went; what became of it is told as of all that went before
	}
	stream.sent.Add(-n)
	stream.cancel()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	<-stream.over
	return stream.failure
}

// hearSteps settles events as the plugin acknowledges them, and the rest as lost when the stream ends.
func (c *AgentClient) hearSteps(stream *stepStream) {
	s := &c.steps
	var taken uint64
	for {
		r, err := stream.rpc.Recv()
		if now, sent := r.GetReceived(), stream.sent.Load(); err == nil && (now < taken || now > sent) {
			err = fmt.Errorf("it says that it has taken %d events, after %d of %d", now, taken, sent)
		}
		if errors.Is(err, io.EOF) {
			err = errStepsEnded
		}
		if err != nil {
			stream.failure = err
			break
		}
		stream.settle(r.GetReceived()-taken, 0, nil)
		taken = r.GetReceived()
	}
	stream.cancel()
	close(stream.over)
	// A send in progress now fails, and subtracts the events that it has counted.
	s.mu.Lock()
	if s.open == stream {
		s.open = nil
	}
	lost := stream.sent.Load() - taken
	s.mu.Unlock()
	if lost > 0 {
		stream.settle(0, lost, fromStatus(c.life, c.plugin, "steps", stream.failure))
	}
}

// errStepsEnded is the error of a stream that ended without a failure.
var errStepsEnded = errors.New("the plugin has ended the stream")

// last returns the open stream, and prevents new ones from being opened.
func (s *stepSender) last() *stepStream {
	s.mu.Lock()
	defer s.mu.Unlock()
	stream := s.open
	s.open, s.closed = nil, true
	return stream
}

// flush waits until the plugin has taken what was sent, or ctx ends.
func (s *stepSender) flush(ctx context.Context) error {
	stream := s.last()
	if stream != nil {
		defer context.AfterFunc(ctx, stream.cancel)()
		_ = stream.rpc.CloseSend()
	}
	s.hearing.Wait()
	if stream == nil || errors.Is(stream.failure, errStepsEnded) {
		return nil
	}
	return stream.failure
}

// Close settles all unacknowledged steps as lost. It is called after the plugin has exited.
func (c *AgentClient) Close() {
	if stream := c.steps.last(); stream != nil {
		stream.cancel()
	}
	c.steps.hearing.Wait()
}
