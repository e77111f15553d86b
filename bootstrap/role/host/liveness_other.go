//go:build !linux

package host

import "syscall"

const connectionsFrom, listenerFrom = 0, 0

// closeEarly does nothing: it depends on the order in which Linux closes descriptors.
func closeEarly(syscall.Conn, int) (undo func(), err error) { return func() {}, nil }
