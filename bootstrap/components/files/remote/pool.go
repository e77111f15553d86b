package remote

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"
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

// Pool lends sessions, and opens them as they are needed. It is safe for concurrent use.
type Pool[S Session] struct {
	limits Limits
	login  func(context.Context, *Wire) (S, error)
	// calls has an element for each call of Do in progress.
	calls chan struct{}

	mu   sync.Mutex
	idle []*lease[S] // the most recently used is the last
	lent map[*lease[S]]bool
}

type lease[S Session] struct {
	session S
	wire    *Wire
	used    time.Time
}

// NewPool returns an empty pool. login dials on the wire, whose watchdog runs.
func NewPool[S Session](limits Limits, login func(context.Context, *Wire) (S, error)) *Pool[S] {
	return &Pool[S]{limits: limits, login: login, calls: make(chan struct{}, max(1, limits.Connections)), lent: map[*lease[S]]bool{}}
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
	defer p.put(l)
	return l.wire.run(ctx, func() error { return call(l.session) })
}

// Open returns a reader that keeps a session until it is closed. It does not count against Limits.Connections, because its owner
// makes other calls while it is open. explain is applied to the errors of the reader.
func (p *Pool[S]) Open(ctx context.Context, open func(S) (io.ReadCloser, error), explain func(error) error) (io.ReadCloser, error) {
	l, err := p.take(ctx)
	if err != nil {
		return nil, explain(err)
	}
	r := &download{ctx: ctx, wire: l.wire, explain: explain, release: func() { p.put(l) }}
	if err := l.wire.run(ctx, func() (err error) { r.file, err = open(l.session); return err }); err != nil {
		p.put(l)
		return nil, explain(err)
	}
	return r, nil
}

// Close ends all sessions, and interrupts their calls. The pool may be used again.
func (p *Pool[S]) Close() {
	p.mu.Lock()
	for l := range p.lent {
		l.wire.Cut(net.ErrClosed)
	}
	p.mu.Unlock()
	p.closeIdle()
}

func (p *Pool[S]) closeIdle() {
	p.mu.Lock()
	idle := p.idle
	p.idle = nil
	p.mu.Unlock()
	for _, l := range idle {
		l.close()
	}
}

func (l *lease[S]) close() {
	l.session.Close()
	l.wire.Cut(net.ErrClosed)
}

func (p *Pool[S]) take(ctx context.Context) (*lease[S], error) {
	if l := p.takeIdle(); l != nil {
		if l.wire.Err() == nil && (time.Since(l.used) < pingAfter || l.wire.run(ctx, l.session.Ping) == nil) {
			return l, nil
		}
		l.wire.Cut(net.ErrClosed)
		p.put(l)
	}
	l := &lease[S]{wire: newWire(p.limits.Timeout)}
	if err := l.wire.run(ctx, func() (err error) { l.session, err = p.login(ctx, l.wire); return err }); err != nil {
		l.wire.Cut(err)
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lent[l] = true
	return l, nil
}

func (p *Pool[S]) takeIdle() *lease[S] {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.idle) == 0 {
		return nil
	}
	l := p.idle[len(p.idle)-1]
	p.idle, p.lent[l] = p.idle[:len(p.idle)-1], true
	return l
}

func (p *Pool[S]) put(l *lease[S]) {
	p.mu.Lock()
	delete(p.lent, l)
	broken := l.wire.Err()
	keep := broken == nil && len(p.idle) <= p.limits.Connections // one more, for a reader
	if keep {
		l.used, p.idle = time.Now(), append(p.idle, l)
	}
	p.mu.Unlock()
	if keep {
		return
	}
	l.close()
	if broken != nil && !errors.Is(broken, context.Canceled) && !errors.Is(broken, ErrAbandoned) {
		p.closeIdle() // they have probably met the same fate, and each would fail one call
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
