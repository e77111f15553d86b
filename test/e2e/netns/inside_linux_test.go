package netns_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// inside calls f on a thread that is in the namespace of a host: sockets that f opens are that host's, and stay so on
// whatever thread they are used.
func (n *network) inside(host string, f func() error) error {
	done := make(chan error, 1)
	go func() {
		// Never unlocked: the thread ends with this goroutine, and nobody else gets into the namespace by mistake.
		runtime.LockOSThread()
		done <- enterAnd("/run/netns/"+n.space(host), f)
	}()
	return <-done
}

func enterAnd(namespace string, f func() error) error {
	file, err := os.Open(namespace)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := unix.Setns(int(file.Fd()), unix.CLONE_NEWNET); err != nil {
		return fmt.Errorf("enter %s: %w", namespace, err)
	}
	return f()
}

// listen listens on a host.
func (n *network) listen(host, address string) (listener net.Listener, err error) {
	err = n.inside(host, func() (err error) {
		listener, err = net.Listen("tcp4", address)
		return err
	})
	return listener, err
}

// dialer returns a function that connects from a host, to an address that is not a name.
func (n *network) dialer(host string) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (conn net.Conn, err error) {
		err = n.inside(host, func() (err error) {
			d := net.Dialer{Timeout: 5 * time.Second}
			conn, err = d.DialContext(ctx, network, address)
			return err
		})
		return conn, err
	}
}
