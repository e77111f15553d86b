//go:build !linux

package connect

import (
	"net"
	"time"
)

// unacknowledgedFor is not measured here, so a dead host is detected by the timeouts of the connection's user.
func unacknowledgedFor(*net.TCPConn) time.Duration { return 0 }

// unreadFor is not measured either.
func unreadFor(*net.TCPConn) time.Duration { return 0 }

// isResending is not measured either.
func isResending(*net.TCPConn) bool { return false }
