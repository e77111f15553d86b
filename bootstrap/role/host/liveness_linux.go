package host

import (
	"fmt"
	"syscall"

	"golang.org/x/sys/unix"
)

// When a process dies, Linux closes its descriptors one by one, highest number first. Closing an inotify descriptor, which the fs consumer
// has, takes about 10 ms and would delay the other nodes' proof that this process has exited. So each liveness socket gets a duplicate
// descriptor above all others. This relies on kernel internals, but the gain is noticeable: a takeover after a crash took 65 ms instead of
// 97 (medians of 25 alternating runs on a busy machine).
//
// The listener is above the connections because it must close first: a node that sees its connection close is then refused immediately. A
// node usually has fewer than connectionsFrom files open, and its limit always allows more than listenerFrom.
const (
	connectionsFrom = 512
	listenerFrom    = 1023
)

// closeEarly duplicates a socket to a descriptor of at least from, so that the kernel closes it before lower descriptors when this process
// dies. The socket stays open until undo is called, which must happen exactly once.
func closeEarly(socket syscall.Conn, from int) (undo func(), err error) {
	raw, err := socket.SyscallConn()
	if err != nil {
		return nil, err
	}
	high := -1
	controlled := raw.Control(func(fd uintptr) { high, err = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, from) })
	if controlled != nil {
		return nil, controlled
	}
	if err != nil {
		return nil, fmt.Errorf("a descriptor of %d or more: %w", from, err)
	}
	return func() { _ = unix.Close(high) }, nil
}
