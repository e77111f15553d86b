package remote

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"time"

	"github.com/understudy-ha/understudy/internal/connect"
	"github.com/understudy-ha/understudy/plugins/component"
)

const (
	// pingAfter is the idle time after which a session is checked before its next use, because servers and firewalls drop idle ones.
	pingAfter = 2 * time.Second
	// maxRead bounds one Read, and with it one wait of the watchdog.
	maxRead = 1 << 20
)

// Session is a login at a server. It is used by one call at a time, and cuts its wire if it cannot be used again.
type Session interface {
	// Ping makes a request that has no effect.
	Ping() error
	// Close logs out without waiting for a reply, and ends the session's goroutines. The wire may have been cut.
	Close()
}

// Login says how a component opens a session.
type Login[S Session] struct {
	// Account identifies the server and the user.
	Account string
	// Settings has all else that a session depends on. Components with equal settings share their sessions.
	Settings string
	// Open dials on the wire, whose watchdog runs.
	Open func(context.Context, *Wire) (S, error)
}

// Pool lends the sessions of an account to one component. It is safe for concurrent use.
type Pool[S Session] struct {
	limits  Limits
	login   Login[S]
	account *account[S]
	// calls has an element for each call of Do in progress.
	calls chan struct{}
}

// NewPool opens no session yet. The pools of a process share their accounts.
func NewPool[S Session](process *component.Scope, limits Limits, login Login[S]) *Pool[S] {
	login.Settings += limits.Timeout.String()
	all := component.Shared(process, func() *accounts[S] { return &accounts[S]{byName: map[string]*account[S]{}} })
	return &Pool[S]{limits: limits, login: login, account: all.get(login.Account), calls: make(chan struct{}, cmp.Or(limits.Connections, defaultCalls))}
}

// Do runs a call on a session. It never repeats the call.
func (p *Pool[S]) Do(ctx context.Context, call func(S) error) error {
	select {
	case p.calls <- struct{}{}:
		defer func() { <-p.calls }()
	case <-ctx.Done():
		return ctx.Err()
	}
	l, err := p.take(ctx)
	if err != nil {
		return err
	}
	defer p.account.put(l)
	return l.wire.run(ctx, func() error { return call(l.session) })
}

// Open returns a reader that keeps a session until it is closed. explain is applied to the errors of the reader.
func (p *Pool[S]) Open(ctx context.Context, open func(S) (io.ReadCloser, error), explain func(error) error) (io.ReadCloser, error) {
	l, err := p.take(ctx)
	if err != nil {
		return nil, explain(err)
	}
	r := &download{ctx: ctx, wire: l.wire, explain: explain, release: func() { p.account.put(l) }}
	if err := l.wire.run(ctx, func() (err error) { r.file, err = open(l.session); return err }); err != nil {
		p.account.put(l)
		return nil, explain(err)
	}
	return r, nil
}

// Close interrupts the calls of this pool, and ends the sessions that no other pool can use. The pool may be used again.
func (p *Pool[S]) Close() { p.account.leave(p) }

// take returns a session that works.
func (p *Pool[S]) take(ctx context.Context) (*lease[S], error) {
	for {
		l, err := p.account.take(ctx, p)
		if err != nil || l.used.IsZero() {
			return l, err
		}
		if l.wire.Err() == nil && (time.Since(l.used) < pingAfter || l.wire.run(ctx, l.session.Ping) == nil) {
			connect.ReportReuse(ctx)
			return l, nil
		}
		l.wire.Cut(net.ErrClosed)
		p.account.put(l)
	}
}

// ErrAbandoned is the cause for cutting a healthy session in the middle of a transfer.
var ErrAbandoned = errors.New("the transfer was abandoned")

// download is a file that is being read. Its watchdog runs only during a call.
type download struct {
	ctx     context.Context
	wire    *Wire
	file    io.ReadCloser
	explain func(error) error
	release func()
	// err ends the reading: io.EOF, a failure, or net.ErrClosed after Close.
	err error
}

func (d *download) Read(p []byte) (n int, _ error) {
	if d.err != nil {
		return 0, d.err
	}
	failure := d.wire.run(d.ctx, func() (err error) {
		if n, err = d.file.Read(p[:min(len(p), maxRead)]); err == io.EOF { // only io.EOF itself is the regular end
			d.err, err = io.EOF, nil
		}
		return err
	})
	if failure != nil {
		d.err = d.explain(failure)
	}
	return n, d.err
}

// Close reports no error: Read has reported whether the content is complete.
func (d *download) Close() error {
	if d.release == nil {
		return nil
	}
	if err := d.wire.run(d.ctx, d.file.Close); err != nil {
		d.wire.Cut(ErrAbandoned)
	}
	d.release()
	d.release, d.err = nil, net.ErrClosed
	return nil
}
