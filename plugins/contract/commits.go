package contract

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"unicode/utf8"

	"golang.org/x/sync/semaphore"

	"github.com/understudy-ha/understudy/internal/clusterproto"
	"github.com/understudy-ha/understudy/internal/logid"
	cachesyncv1 "github.com/understudy-ha/understudy/proto/gen/understudy/cachesync/v1"
)

const (
	// entryOverhead is the size that is counted for a change or an entry in addition to its payload, in bytes.
	entryOverhead = 512
	// commitWindow is how much may be unanswered on the stream of commits, in bytes: payloads and overheads. A quiet change without a
	// waiter does not count; gRPC's own flow control bounds those.
	commitWindow = MaxPayload + 8192*entryOverhead
)

// commits is the client's side of the stream of commits: it is opened by the first change, carries all of them in the order of the calls,
// and is opened again after it broke.
type commits struct {
	life   context.Context
	end    context.CancelFunc
	plugin string
	rpc    cachesyncv1.CacheSyncServiceClient

	// turn is a lock that a context can interrupt. It keeps the order of sends on the stream, and guards the two fields below.
	turn     chan struct{}
	current  *commitStream
	sequence uint64

	// takesGroups and takesPacked are set once the plugin has reported that it does.
	takesGroups, takesPacked atomic.Bool
	// preloader sends the large payloads.
	preloader *preloader

	running sync.WaitGroup // receivers, and sends that nobody waits for
}

func newCommits(ctx context.Context, rpc cachesyncv1.CacheSyncServiceClient, plugin string) *commits {
	life, end := context.WithCancel(ctx)
	return &commits{life: life, end: end, plugin: plugin, rpc: rpc, turn: make(chan struct{}, 1), preloader: newPreloader(life, rpc)}
}

// commitStream is one gRPC stream and what is unanswered on it.
type commitStream struct {
	rpc    cachesyncv1.CacheSyncService_CommitClient
	broken context.Context // ends with the stream
	cancel context.CancelFunc
	window *semaphore.Weighted
	bytes  atomic.Int64 // about as many are unanswered

	mu sync.Mutex // guards open; never held during a send or a settle
	// open holds the unanswered changes by sequence. It is nil when the stream is broken and all of them have
	// been taken out.
	open map[uint64]unanswered
}

// unanswered is a change that has no result yet. The goroutine that takes it out of the map calls settle, so that settle is called once.
type unanswered struct {
	settle func(*cachesyncv1.CommitResponse, error)
	cost   int64
}

// size is about what it takes on the stream.
func (u unanswered) size() int64 { return u.cost - entryOverhead + 128 }

// commit implements CacheSync.Commit. For a quiet change settle is called only for failures. The plugin is asked for an answer all the
// same, so that the callback can be freed.
func (c *commits) commit(ctx context.Context, term Term, op Op, quiet bool, settle func(CommitResult, error)) {
	if settle != nil && quiet {
		loud := settle
		settle = func(result CommitResult, err error) {
			if result != Committed || err != nil {
				loud(result, err)
			}
		}
	}
	if err := checkOp(op); err != nil {
		if settle != nil {
			settle(Invalid, fmt.Errorf("plugin %s: commit: %w", c.plugin, err))
		}
		return
	}
	op.Reason = strings.ToValidUTF8(op.Reason, "\uFFFD")
	request := toCommitRequest(op)
	request.Term = term.Proto()
	settle = c.preloader.movePayload(ctx, request, settle)
	request.Quiet = settle == nil
	var answer func(*cachesyncv1.CommitResponse, error)
	if settle != nil {
		answer = func(r *cachesyncv1.CommitResponse, err error) {
			if err != nil {
				settle(0, err)
				return
			}
			settle(c.outcome(r.GetResult(), r.GetError()))
		}
	}
	if err := c.send(ctx, request, int64(len(request.GetOp().GetPayload())+entryOverhead), answer); err != nil && settle != nil {
		settle(0, err)
	}
}

// checkOp refuses what gRPC could not carry: it would end the whole stream, and every other change with it.
func checkOp(op Op) error {
	switch {
	case len(op.Payload) > MaxPayload:
		return fmt.Errorf("message %q: payload of %d bytes, at most %d can be mirrored", logid.Of(op.MessageID), len(op.Payload), MaxPayload)
	case !utf8.ValidString(op.MessageID):
		return fmt.Errorf("message id %q is not valid UTF-8", logid.Of(op.MessageID))
	case !utf8.ValidString(op.WorkflowID):
		return fmt.Errorf("workflow id %q is not valid UTF-8", op.WorkflowID)
	case !utf8.ValidString(op.Step):
		return fmt.Errorf("step id %q is not valid UTF-8", op.Step)
	}
	return nil
}

// send puts a change onto the stream, or fails when ctx ends before its turn comes. An error means that it did not get there, and that
// settle will not be called from here.
func (c *commits) send(ctx context.Context, request *cachesyncv1.CommitRequest, cost int64, settle func(*cachesyncv1.CommitResponse, error)) error {
	select {
	case c.turn <- struct{}{}: // A free lock is taken even if ctx has ended.
	default:
		select {
		case c.turn <- struct{}{}:
		case <-ctx.Done():
			return c.late(ctx)
		}
	}
	handedOff := false
	defer func() {
		if !handedOff {
			<-c.turn
		}
	}()
	stream, err := c.stream() //nolint:contextcheck // the stream outlives the change
	if err != nil {
		return err
	}
	change := unanswered{settle: settle, cost: cost}
	if settle != nil && !stream.await(ctx, change.cost) {
		if ctx.Err() != nil {
			return c.late(ctx)
		}
		return c.goneError()
	}
	c.sequence++
	request.Sequence = c.sequence
	if settle != nil && !stream.expect(request.Sequence, change) {
		return c.goneError()
	}
	if settle != nil && stream.bytes.Load() <= sendBuffer { // what nobody waits for is not counted
		stream.send(request)
		return nil
	}
	// The plugin may not be reading. Another goroutine keeps the turn and sends the change, so the caller can return.
	handedOff = true
	sent := make(chan struct{})
	c.running.Go(func() {
		stream.send(request)
		<-c.turn
		close(sent)
	})
	select {
	case <-sent:
	case <-ctx.Done():
	}
	return nil
}

// sendBuffer is how much may be unanswered before a send can wait for the plugin. gRPC takes 64 KiB.
const sendBuffer = 48 << 10

func (c *commits) late(ctx context.Context) error {
	return fmt.Errorf("plugin %s: commit: too much is unanswered: %w", c.plugin, context.Cause(ctx))
}

func (c *commits) goneError() error {
	return fmt.Errorf("plugin %s: commit: %w", c.plugin, ErrGone)
}

// stream gives the open stream, or opens one. The caller must have the turn.
func (c *commits) stream() (*commitStream, error) {
	if c.life.Err() != nil {
		return nil, c.goneError()
	}
	if c.current != nil && c.current.broken.Err() == nil {
		return c.current, nil
	}
	broken, cancel := context.WithCancel(c.life)
	_, codec := commitCodecOptions()
	rpc, err := c.rpc.Commit(broken, codec)
	if err != nil {
		cancel()
		return nil, fromStatus(c.life, c.plugin, "commit", err)
	}
	s := &commitStream{
		rpc: rpc, broken: broken, cancel: cancel,
		window: semaphore.NewWeighted(commitWindow), open: map[uint64]unanswered{},
	}
	c.current = s
	c.running.Go(func() { c.receive(s) })
	return s, nil
}

// close ends the stream and waits until everything on it is settled.
func (c *commits) close() {
	c.end()
	// The goroutine that has the turn now may still start a receiver; no later one can.
	c.turn <- struct{}{}
	<-c.turn
	c.running.Wait()
}

// receive settles changes as their answers come, and the rest when the stream ends.
func (c *commits) receive(s *commitStream) {
	for {
		r, err := s.rpc.Recv()
		if err != nil {
			s.fail(c.ended(err))
			return
		}
		if r.GetTakesGroups() {
			c.takesPacked.Store(r.GetTakesPacked())
			c.takesGroups.Store(true)
		}
		if change, ok := s.answered(r.GetSequence()); ok {
			s.bytes.Add(-change.size())
			s.window.Release(change.cost)
			change.settle(r, nil)
		}
	}
}

func (c *commits) ended(err error) error {
	switch {
	case c.life.Err() != nil:
		return c.goneError()
	case errors.Is(err, io.EOF):
		return fmt.Errorf("plugin %s: commit: the plugin ended the stream", c.plugin)
	}
	return fromStatus(c.life, c.plugin, "commit", err)
}

func (c *commits) outcome(code cachesyncv1.CommitResult, text string) (CommitResult, error) {
	result := clusterproto.Enum[CommitResult](code)
	if text != "" {
		return result, fmt.Errorf("plugin %s: commit: %s", c.plugin, text)
	}
	if result < Committed || result > NoRoom {
		return 0, fmt.Errorf("plugin %s: commit: unknown result %d", c.plugin, code)
	}
	return result, nil
}

// await waits until there is room for a change in the window; false if the stream or ctx has ended before.
func (s *commitStream) await(ctx context.Context, cost int64) bool {
	if s.window.TryAcquire(cost) {
		return true
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.broken, cancel)() //nolint:contextcheck // the wait ends with either
	return s.window.Acquire(ctx, cost) == nil
}

func (s *commitStream) send(request *cachesyncv1.CommitRequest) {
	if s.rpc.Send(request) != nil {
		// The receiver gets the stream's error, and settles this change together with the others.
		s.cancel()
	}
}

// expect remembers a change before it is sent; false if the stream is broken.
func (s *commitStream) expect(sequence uint64, change unanswered) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil {
		return false
	}
	s.open[sequence] = change
	s.bytes.Add(change.size())
	return true
}

// answered removes a change from the pending ones. It finds none for a quiet change without a waiter.
func (s *commitStream) answered(sequence uint64) (unanswered, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change, ok := s.open[sequence]
	delete(s.open, sequence)
	return change, ok
}

// fail settles all pending changes with an error, oldest first.
func (s *commitStream) fail(err error) {
	s.cancel()
	s.mu.Lock()
	open := s.open
	s.open = nil
	s.mu.Unlock()
	for _, sequence := range slices.Sorted(maps.Keys(open)) {
		open[sequence].settle(nil, err)
	}
}
