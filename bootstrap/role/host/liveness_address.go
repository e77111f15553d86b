package host

import (
	"context"
	"net"
	"net/netip"
	"sync/atomic"
)

// The liveness socket cannot be reopened when the machine gets a new address: the shim of a program holds a copy of it, and a socket
// without that copy would report the end of this node while the program still runs. So it listens on all addresses, and answers only at
// the one that it advertises.

// addressFilter is a listener on all addresses that closes connections to any address but one.
type addressFilter struct {
	*net.TCPListener
	only atomic.Pointer[netip.Addr]
}

// Accept implements net.Listener.
func (f *addressFilter) Accept() (net.Conn, error) {
	for {
		conn, err := f.TCPListener.Accept()
		if err != nil {
			return nil, err
		}
		if local, ok := conn.LocalAddr().(*net.TCPAddr); ok && local.AddrPort().Addr().Unmap() == *f.only.Load() {
			return conn, nil
		}
		_ = conn.Close()
	}
}

// followAddress advertises the liveness socket at this machine's current address, until ctx ends.
func (n *Node) followAddress(ctx context.Context, l *liveness) {
	follow := n.opt.Election.Liveness.Follow
	at, err := netip.ParseAddrPort(l.at.Address)
	if follow == nil || !l.movable || err != nil {
		return
	}
	follow(ctx, at.Addr(), func(to netip.Addr) {
		if filter, ok := l.listener.(*addressFilter); ok {
			filter.only.Store(&to)
		}
		n.election.set(func(*health) { n.election.liveness.Address = netip.AddrPortFrom(to, at.Port()).String() })
	})
}
