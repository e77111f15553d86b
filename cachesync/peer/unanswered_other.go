//go:build !linux

package peer

import (
	"net"
	"time"
)

// limitUnanswered does nothing on this platform: the system's retransmission timeout applies.
func limitUnanswered(*net.TCPConn, time.Duration) {}
