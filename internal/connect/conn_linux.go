package connect

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// unacknowledgedFor returns for how long the host has ignored repeated packets, or 0. TCP_USER_TIMEOUT would also end a connection whose
// server is alive and reads slowly.
func unacknowledgedFor(tcp *net.TCPConn) time.Duration {
	if info := infoOf(tcp); max(info.Retransmits, info.Probes) >= 2 {
		return time.Duration(min(info.Last_ack_recv, info.Last_data_recv)) * time.Millisecond
	}
	return 0
}

// isResending reports whether the host has not acknowledged a packet in time.
func isResending(tcp *net.TCPConn) bool {
	info := infoOf(tcp)
	return max(info.Retransmits, info.Probes) > 0
}

// unreadFor returns for how long the server has had no room for data that waits, or 0.
func unreadFor(tcp *net.TCPConn) time.Duration {
	if info := infoOf(tcp); info.Notsent_bytes > 0 {
		return time.Duration(info.Last_data_sent) * time.Millisecond
	}
	return 0
}

// infoOf returns the zero value for a closed connection.
func infoOf(tcp *net.TCPConn) (info unix.TCPInfo) {
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			if got, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
				info = *got
			}
		})
	}
	return info
}
