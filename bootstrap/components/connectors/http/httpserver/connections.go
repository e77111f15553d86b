package httpserver

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
)

// connections finds the connections that net/http turns away without calling a handler. It is safe for concurrent use.
type connections struct {
	port *port
	// open has the *connection of each net.Conn.
	open sync.Map
	// ended is set when the server stops, and cuts connections off.
	ended atomic.Bool
}

type connection struct {
	// unhandled is set from when net/http has read a request, or has failed to, until a handler gets it.
	unhandled atomic.Bool
	// used is set once net/http has read from the connection, so its handshake has succeeded.
	used atomic.Bool
}

type connectionKey struct{}

// begin is http.Server.ConnContext.
func (c *connections) begin(ctx context.Context, conn net.Conn) context.Context {
	state := &connection{}
	c.open.Store(conn, state)
	return context.WithValue(ctx, connectionKey{}, state)
}

func markHandled(request *http.Request) {
	if state, found := request.Context().Value(connectionKey{}).(*connection); found {
		state.unhandled.Store(false)
	}
}

// note is called at each state change of a connection.
func (c *connections) note(conn net.Conn, change http.ConnState) {
	value, found := c.open.Load(conn)
	if !found {
		return
	}
	switch state := value.(*connection); change {
	case http.StateNew:
	case http.StateActive:
		state.used.Store(true)
		state.unhandled.Store(true)
	case http.StateIdle:
		state.unhandled.Store(false)
	case http.StateHijacked:
		c.open.Delete(conn)
	case http.StateClosed:
		defer c.open.Delete(conn)
		if cause := state.failure(conn); cause != "" && !c.ended.Load() {
			c.port.recordConnection(conn.RemoteAddr().String(), cause)
		}
	}
}

// failure returns why a closed connection was turned away, or "".
func (c *connection) failure(conn net.Conn) string {
	if c.unhandled.Load() {
		return "the request is not valid HTTP, or its headers are too large"
	}
	secure, isTLS := conn.(*tls.Conn)
	if !isTLS || c.used.Load() {
		return ""
	}
	err := secure.Handshake() // it returns the result of the handshake that net/http has made
	network, isNetwork := errors.AsType[*net.OpError](err)
	hasLeft := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || isNetwork && (network.Op == "read" || network.Op == "write")
	if err == nil || hasLeft { // as the probe of a load balancer does
		return ""
	}
	return "the TLS handshake fails"
}
