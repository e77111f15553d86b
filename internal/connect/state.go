package connect

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/internal/wait"
)

// The pause before a new connection doubles from FirstPause to LongestPause.
const (
	FirstPause   = 50 * time.Millisecond
	LongestPause = 2 * time.Second
)

// Keep is the loop that reconnects until ctx ends. session connects, works, and returns why it has ended, which is passed to report. If it
// returns nil, it is called again at once.
func Keep(ctx context.Context, report func(error), session func() error) {
	for pauses := range wait.Attempts(ctx, FirstPause, LongestPause) {
		var err error
		for err == nil && ctx.Err() == nil {
			began := time.Now()
			if err = session(); err == nil || time.Since(began) > LongestPause {
				pauses.Reset()
			}
		}
		if ctx.Err() == nil {
			report(err)
		}
	}
}

// State is the result of a connector's latest use of its server, which may accept connections and still be of no use. Embedded, it
// implements component.Connector. The zero value is connected, and it is safe for concurrent use.
type State struct{ failure atomic.Pointer[error] }

// Report records why the server cannot be used, or nil, and returns the previous report.
func (s *State) Report(failure error) (before error) { return valueOf(s.failure.Swap(&failure)) }

// Unconnected returns the latest report.
func (s *State) Unconnected() error { return valueOf(s.failure.Load()) }

func valueOf(failure *error) error {
	if failure == nil {
		return nil
	}
	return *failure
}

// failureLasts is how long a failed dial counts without another attempt. The server may be back by then.
const failureLasts = 8 * time.Second

// Dials has the result of the latest dial of one component. The node puts it into the context of each call, so health shows an
// unreachable server whatever the component reports. The zero value is ready, and it is safe for concurrent use.
type Dials struct {
	latest atomic.Pointer[dialResult]
	// open counts the connections.
	open atomic.Int64
}

type dialResult struct {
	err error
	at  time.Time
}

type dialsKey struct{}

// Observe returns a context whose dials are recorded.
func (d *Dials) Observe(ctx context.Context) context.Context {
	return context.WithValue(ctx, dialsKey{}, d)
}

// Unconnected returns why dials are failing, or nil.
func (d *Dials) Unconnected() error {
	if latest := d.latest.Load(); latest != nil && time.Since(latest.at) < failureLasts {
		return latest.err
	}
	return nil
}

// Isolated is Unconnected, but nil while any connection is open.
func (d *Dials) Isolated() error {
	if d.open.Load() > 0 {
		return nil
	}
	return d.Unconnected()
}

func reportOpen(ctx context.Context, conn *Conn) {
	if d, observed := ctx.Value(dialsKey{}).(*Dials); observed {
		d.latest.Store(nil)
		d.open.Add(1)
		context.AfterFunc(conn.life, func() { d.open.Add(-1) }) //nolint:contextcheck // the connection outlives ctx
	}
}

// Detach returns a context that never ends, and has nothing of ctx but its [Dials]. It is for sessions that outlive a call.
func Detach(ctx context.Context) context.Context {
	return context.WithValue(context.Background(), dialsKey{}, ctx.Value(dialsKey{}))
}

// ReportReuse ends the report of a failed dial in the [Dials] of the context, because a pool has supplied a connection that works.
func ReportReuse(ctx context.Context) { reportDial(ctx, nil) }

func reportDial(ctx context.Context, err error) {
	if d, observed := ctx.Value(dialsKey{}).(*Dials); observed && !errors.Is(err, context.Canceled) {
		d.latest.Store(&dialResult{err, time.Now()})
	}
}
