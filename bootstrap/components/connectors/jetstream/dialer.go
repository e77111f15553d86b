package jetstream

import (
	"context"
	"net"
	"sync/atomic"
	"time"
)

// dialer limits how long nats.go waits for an unresponsive server, because nats.go holds its connection lock meanwhile.
type dialer struct {
	// first is for nats.Connect, which tries all servers in turn. life ends when the connection is to be closed.
	first, life context.Context
	timeout     time.Duration
	// patient is set once nats.Connect has returned, so that no caller is blocked by a slow dial.
	patient atomic.Bool
	// waits: a server has not greeted yet.
	waits atomic.Bool
}

// Dial implements nats.CustomDialer.
func (d *dialer) Dial(network, address string) (net.Conn, error) {
	d.waits.Store(true)
	ctx, until := d.first, time.Time{}
	if d.patient.Load() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(d.life, d.timeout)
		defer cancel()
	} else {
		until, _ = ctx.Deadline()
	}
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		d.waits.Store(false)
		return nil, err
	}
	return &greeting{Conn: conn, dialer: d, until: until, spare: context.AfterFunc(d.life, func() { _ = conn.Close() })}, nil
}

// greeting is a connection that ends with the dialer's life, unless its server has greeted before.
type greeting struct {
	net.Conn
	dialer *dialer
	// until is the deadline for the server's greeting. If it is zero, nats.go's own deadline applies.
	until time.Time
	spare func() bool
}

// SetDeadline is what nats.go calls for the greeting, and with a zero time after it.
func (g *greeting) SetDeadline(t time.Time) error {
	switch {
	case t.IsZero():
		g.spare()
		g.dialer.waits.Store(false)
	case !g.until.IsZero() && g.until.Before(t):
		t = g.until
	}
	return g.Conn.SetDeadline(t)
}
