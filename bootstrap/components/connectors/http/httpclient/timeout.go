package httpclient

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/stopping"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Giving up on a write that its receiver is still processing makes a duplicate. So without the option timeout, a write waits long for its
// answer, and only briefly for anything else. So does a request of the consumer http_client, whose server may not repeat an answer.

const (
	// shortTimeout applies to a lookup, to the connection for a write, and to the rest of a write once its workflow stops.
	shortTimeout = 5 * time.Second
	// firstAnswerWait doubles with each timeout of a write, at most maxDoublings times.
	firstAnswerWait, maxDoublings = 2 * time.Minute, 5
	// planAfter is from when the wait for an answer is a planned one. Shorter ones must not be, because planned waits excuse a backlog.
	planAfter = 30 * time.Second
	// watchAfter spares quick requests a goroutine.
	watchAfter = 100 * time.Millisecond
	// maxTimedOut limits the writes that timeouts remembers.
	maxTimedOut = 10_000
)

const timeoutOption = "timeout"

// writerOptions is optionsWith for a component that may write.
func writerOptions(more ...component.Option) []component.Option {
	return withoutFixedTimeout(optionsWith(http.MethodPost, more...),
		"a lookup has 5 s, and a write [2 minutes and more](http.md#slow-receivers). With too short a limit, the receiver gets each message several times")
}

// withoutFixedTimeout removes the default of timeout. limits describes what applies in its place.
func withoutFixedTimeout(options []component.Option, limits string) []component.Option {
	option := &options[slices.IndexFunc(options, func(o component.Option) bool { return o.Name == timeoutOption })]
	option.Default = ""
	option.Doc = "A fixed limit for one request and its response. Without it " + limits + "."
	return options
}

// defaultTimeouts completes the config of a component whose options are withoutFixedTimeout.
func (c *config) defaultTimeouts(options *component.Config) {
	if !options.Has(timeoutOption) {
		c.timeout, c.waitsLong = shortTimeout, !c.readsOnly
	}
}

// timeouts counts how often each unfinished write has had no answer in time. It outlasts the retries of the workflow, and its restarts. It
// is safe for concurrent use.
type timeouts struct {
	mu      sync.Mutex
	byWrite map[writeID]int // guarded by mu
}

type writeID struct{ step, key string }

func (t *timeouts) nextWait(write writeID) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return firstAnswerWait << min(t.byWrite[write], maxDoublings)
}

func (t *timeouts) add(write writeID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byWrite == nil || len(t.byWrite) >= maxTimedOut { // those of failed messages are never removed
		t.byWrite = map[writeID]int{}
	}
	t.byWrite[write]++
}

func (t *timeouts) remove(write writeID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.byWrite, write)
}

// timeoutError is the cause of a write that has ended at one of its limits. It matches context.DeadlineExceeded.
type timeoutError string

func (e timeoutError) Error() string { return string(e) }

func (timeoutError) Timeout() bool { return true }

func (timeoutError) Unwrap() error { return context.DeadlineExceeded }

// explainCancel replaces the error of a request that a writeTimer has cancelled.
func explainCancel(ctx context.Context, err error) error {
	if cause, is := errors.AsType[timeoutError](context.Cause(ctx)); is && errors.Is(err, context.Canceled) {
		return cause
	}
	return err
}

// writeTimer cancels a write at the limit of its current phase. It is safe for concurrent use.
type writeTimer struct {
	cancel context.CancelCauseFunc
	// phase expires after limit.
	phase *time.Timer
	limit atomic.Int64
	// watcher starts watch, which closes watched.
	watcher *time.Timer
	watched chan struct{}
}

// timeWrite returns the context for one request of a write. The caller calls end.
func (c *Client) timeWrite(ctx context.Context, d delivery) (context.Context, *writeTimer) {
	ctx, cancel := context.WithCancelCause(ctx)
	write := writeID{c.step, d.key}
	wait := c.shared.timeouts.nextWait(write)
	t := &writeTimer{cancel: cancel, watched: make(chan struct{})}
	t.limit.Store(int64(shortTimeout))
	t.phase = time.AfterFunc(shortTimeout, func() {
		limit := time.Duration(t.limit.Load())
		if limit == wait && ctx.Err() == nil {
			c.shared.timeouts.add(write)
		}
		cancel(timeoutError(fmt.Sprintf("no answer within %s (timeout)", limit)))
	})
	t.watcher = time.AfterFunc(watchAfter, func() { t.watch(ctx, d.leaving(ctx), wait) })
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { t.begin(shortTimeout) },
		GotConn: func(httptrace.GotConnInfo) { t.begin(wait) },
	}), t
}

// leaving returns how a stop ends the write. Only a real stop counts: leave also ends early before a fallback, which would duplicate a
// write in progress. A producer leaves by its result.
func (d delivery) leaving(ctx context.Context) ports.Leaving {
	if d.leave == nil {
		return ports.CallOf(ctx).Leaving
	}
	return ports.Leaving{Stopping: stopping.Actual(d.leave), Leave: func() {}} //nolint:contextcheck // leave belongs to the same call
}

// begin replaces the limit of the previous phase.
func (t *writeTimer) begin(limit time.Duration) {
	t.limit.Store(int64(limit))
	t.phase.Reset(limit)
}

// extend begins the current phase again, because an upload has made progress.
func (t *writeTimer) extend() { t.phase.Reset(time.Duration(t.limit.Load())) }

// watch shortens the wait when the message may be left to the next master, and keeps a long wait from counting as a stall. The engine
// accepts no plan from a step that has failed, so a server that hangs is still reported.
func (t *writeTimer) watch(ctx context.Context, leaving ports.Leaving, wait time.Duration) {
	defer close(t.watched)
	var stopped <-chan time.Time
	left := leaving.Stopping
	long, isPlanned := time.After(planAfter), false
	for {
		select {
		case <-left:
			left, stopped = nil, time.After(shortTimeout-watchAfter)
		case <-stopped:
			leaving.Leave()
			t.cancel(timeoutError("no answer before the workflow had to stop"))
		case <-long:
			component.PlanWait(ctx, wait-planAfter)
			isPlanned = true
		case <-ctx.Done():
			if isPlanned {
				component.PlanWait(ctx, 0)
			}
			return
		}
	}
}

func (t *writeTimer) end() {
	t.cancel(nil)
	t.phase.Stop()
	if !t.watcher.Stop() {
		<-t.watched
	}
}
