// Package connection connects a node to its NATS servers, as its properties say. The election and the mirror have one connection each.
package connection

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/understudy-ha/understudy/internal/redact"
)

// Conn is a connection that goes on to another server whenever it is lost.
type Conn struct {
	NATS      *nats.Conn
	JetStream jetstream.JetStream

	// servers is how many there are in nats.url.
	servers int
	closed  chan struct{}

	mu sync.Mutex // guards the fields below
	// up ends with the connection to the current server, and with it all requests that wait for that server.
	up   context.Context
	drop context.CancelFunc
	// fault is why there is no connection.
	fault error
	// denied is the servers' last complaint about a missing right, and denials counts them. The request that needed the right gets no answer.
	denied  error
	denials int
}

// Connect begins to connect, and goes on trying for ever. That no server answers is no error. lost is called for each lost connection.
func (c Config) Connect(client string, beat time.Duration, log *slog.Logger, lost func(error)) (*Conn, error) {
	conn := &Conn{servers: len(c.URLs), closed: make(chan struct{})}
	conn.up, conn.drop = context.WithCancel(context.Background())
	var err error
	conn.NATS, err = nats.Connect(strings.Join(c.URLs, ","), append(c.Options(client, beat),
		nats.RetryOnFailedConnect(true), nats.MaxReconnects(-1), nats.IgnoreAuthErrorAbort(),
		nats.ReconnectWait(beat/4), nats.ReconnectJitter(beat/10, beat/10),
		// Nothing is kept back for later: a write that was given up must not be sent by a new connection.
		nats.ReconnectBufSize(-1),
		nats.ConnectHandler(func(*nats.Conn) { conn.setFault(nil) }),
		nats.ReconnectHandler(func(nc *nats.Conn) {
			log.Info("connected to NATS again", "url", redact.URL(nc.ConnectedUrl()), "client", client)
			conn.setFault(nil)
		}),
		nats.DisconnectErrHandler(func(_ *nats.Conn, err error) {
			if err != nil { // else Close was called
				conn.setFault(err)
				lost(err)
			}
		}),
		nats.ReconnectErrHandler(func(_ *nats.Conn, err error) { conn.setFault(err) }),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
			log.Debug("NATS says", "error", err)
			if errors.Is(err, nats.ErrPermissionViolation) {
				conn.mu.Lock()
				defer conn.mu.Unlock()
				conn.denied = err
				conn.denials++
			}
		}),
		nats.ClosedHandler(func(*nats.Conn) { close(conn.closed) }),
	)...)
	if err != nil {
		conn.drop()
		return nil, fmt.Errorf("nats.url: connect: %w", err)
	}
	if conn.JetStream, err = jetstream.New(conn.NATS); err != nil {
		conn.Close()
		return nil, fmt.Errorf("nats.url: JetStream: %w", err)
	}
	return conn, nil
}

// setFault notes why there is no connection; nil if there is one again.
func (c *Conn) setFault(fault error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fault = fault
	if fault != nil {
		c.drop()
	} else if c.up.Err() != nil {
		c.up, c.drop = context.WithCancel(context.Background())
	}
}

// Do runs a request with a context that also ends with the connection. If no answer comes, the error names the likely reason.
func (c *Conn) Do(ctx context.Context, request func(context.Context) error) error {
	c.mu.Lock()
	up, fault, denials := c.up, c.fault, c.denials
	c.mu.Unlock()
	if !c.NATS.IsConnected() {
		if fault == nil {
			fault = nats.ErrNoServers
		}
		if c.servers > 1 {
			return fmt.Errorf("none of the %d in nats.url can be reached, the last one because of: %w", c.servers, fault)
		}
		return fmt.Errorf("not connected: %w", fault)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stop := context.AfterFunc(up, func() { cancel(errors.New("the connection was lost")) }) //nolint:contextcheck // a connection outlives each request
	defer stop()

	err := request(ctx)
	cancelled := errors.Is(err, context.Canceled) && ctx.Err() != nil
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case (cancelled || errors.Is(err, context.DeadlineExceeded)) && c.denials != denials:
		return fmt.Errorf("the login lacks a right: %w", c.denied)
	case cancelled:
		return context.Cause(ctx)
	}
	return err
}

// Close returns when nothing of the connection is left.
func (c *Conn) Close() {
	c.NATS.Close()
	<-c.closed
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drop()
}
