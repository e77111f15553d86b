package peer

import (
	"fmt"
	"net"
	"net/netip"
	"sync"
)

// movableListener is a Hub's listener. It can be rebound to another address while Accept is running.
type movableListener struct {
	mu         sync.Mutex // guards all
	current    net.Listener
	advertised string
	closed     bool
}

func (l *movableListener) get() net.Listener {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.current
}

// Accept implements net.Listener.
func (l *movableListener) Accept() (net.Conn, error) {
	for {
		listener := l.get()
		if conn, err := listener.Accept(); err == nil || listener == l.get() {
			return conn, err
		}
	}
}

// Addr implements net.Listener.
func (l *movableListener) Addr() net.Addr { return l.get().Addr() }

// Close implements net.Listener.
func (l *movableListener) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	return l.current.Close()
}

// Address is host:port where peers reach this node.
func (h *Hub) Address() string {
	h.listener.mu.Lock()
	defer h.listener.mu.Unlock()
	return h.listener.advertised
}

// Move advertises another address of this machine, with the same port. It rebinds the listener unless that is bound to all addresses.
func (h *Hub) Move(to netip.Addr) error {
	l := h.listener
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return net.ErrClosed
	}
	bound, err := netip.ParseAddrPort(l.current.Addr().String())
	if err != nil {
		return err
	}
	address := netip.AddrPortFrom(to, bound.Port()).String()
	if !bound.Addr().IsUnspecified() {
		next, err := net.Listen("tcp", address)
		if err != nil {
			return fmt.Errorf("listen for the mirror's peers: %w", err)
		}
		_ = l.current.Close() // Its address no longer exists, so no connection is queued on it.
		l.current = next
	}
	l.advertised = address
	return nil
}
