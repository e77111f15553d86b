package remote

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/files"
	"github.com/understudy-ha/understudy/internal/connect"
)

// Wire has the TCP connections of one session. The client libraries take no context, so a call is interrupted by cutting them.
type Wire struct {
	*Watchdog
	// life ends when the wire is cut, with the reason as its cause.
	life context.Context
	cut  context.CancelCauseFunc
}

// newWire reports the dials to the component that calls with ctx.
func newWire(ctx context.Context, timeout time.Duration) *Wire {
	life, cut := context.WithCancelCause(connect.Detach(ctx))
	return &Wire{Watchdog: NewWatchdog(timeout, cut), life: life, cut: cut}
}

// Cut closes all connections permanently. Only the first cause is kept.
func (w *Wire) Cut(cause error) { w.cut(cause) }

// Err returns why the wire was cut, or nil.
func (w *Wire) Err() error { return context.Cause(w.life) }

// Dial opens a connection that is closed when the wire is cut. greeting may be nil.
func (w *Wire) Dial(address string, greeting connect.Greeting) (*Conn, error) {
	conn, err := connect.Dialer{Timeout: 2 * w.timeout, Greeting: greeting}.DialContext(w.life, "tcp", address) // the watchdog ends it first
	if err != nil {
		if cause := w.Err(); cause != nil {
			err = &net.OpError{Op: "dial", Net: "tcp", Err: cause}
		}
		w.Cut(err)
		return nil, err
	}
	watched, _ := conn.(*connect.Conn)
	watched.MeasureWait(w.Waited)
	watched.OnSilence(w.Cut) // the others lead to the same host, which they may know only by its address
	closeOnce := sync.OnceValue(conn.Close)
	return &Conn{Conn: conn, TCP: watched.TCP, close: closeOnce, release: context.AfterFunc(w.life, func() { _ = closeOnce() })}, nil
}

// Conn is a connection of a [Wire].
type Conn struct {
	net.Conn
	// TCP is the same connection.
	TCP     *net.TCPConn
	close   func() error
	release func() bool
}

// Close implements net.Conn.
func (c *Conn) Close() error {
	c.release()
	return c.close()
}

// run makes a call that waits for the server. If the wire is cut meanwhile, a failure is replaced by the reason.
func (w *Wire) run(ctx context.Context, call func() error) (err error) {
	if err := ctx.Err(); err != nil {
		return err
	}
	release := context.AfterFunc(ctx, func() { w.Cut(ctx.Err()) })
	defer func() {
		if !release() { // the cut is on its way, and must not hit the next call
			w.Cut(ctx.Err())
		}
	}()
	w.Start()
	defer w.Stop()
	defer func() {
		if panicked := recover(); panicked != nil { // the parsers of the client libraries trust the server
			err = fmt.Errorf("the server's reply is malformed: %v", panicked)
			w.Cut(err)
		}
		if cause := w.Err(); cause != nil && errors.Is(err, files.ErrUnconfirmed) {
			err = fmt.Errorf("%w: %w", files.ErrUnconfirmed, cause)
		} else if err != nil && cause != nil && !errors.Is(err, cause) {
			err = cause
		}
	}()
	return call()
}
