package mail

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"
)

var errSilent = errors.New("the server has been silent")

// link is a connection that limits the silence of its server, and not the length of a transfer. The client libraries take no context,
// so a call is ended by closing the connection.
type link struct {
	net.Conn
	// watch is nil between calls.
	watch atomic.Pointer[watch]
}

type watch struct {
	timer    *time.Timer
	patience time.Duration
}

// call runs work, and closes the connection if ctx ends or no byte is transferred for patience. Calls must not overlap.
func (l *link) call(ctx context.Context, patience time.Duration, work func() error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	timer := time.AfterFunc(patience, func() { cancel(fmt.Errorf("%w for %s", errSilent, patience)) })
	defer timer.Stop()
	l.watch.Store(&watch{timer, patience})
	defer l.watch.Store(nil)
	err := work()
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

func (l *link) progressed() {
	if w := l.watch.Load(); w != nil {
		w.timer.Reset(w.patience)
	}
}

func (l *link) Read(p []byte) (int, error) {
	defer l.progressed()
	return l.Conn.Read(p)
}

func (l *link) Write(p []byte) (int, error) {
	defer l.progressed()
	return l.Conn.Write(p)
}

// SetReadDeadline ignores the fixed limits of the IMAP client, which would end the download of a large mail on a slow line.
func (*link) SetReadDeadline(time.Time) error { return nil }
