package peer

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// limitUnanswered sets TCP_USER_TIMEOUT, so that the connection fails when sent data stays unacknowledged for limit. Keep-alive does not
// apply while data is unacknowledged, and the kernel would retransmit for about 15 minutes. If the option cannot be set, that default
// applies.
func limitUnanswered(conn *net.TCPConn, limit time.Duration) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(limit.Milliseconds()))
	})
}
