package httpserver

import (
	"context"
	"net"
	"time"

	"github.com/understudy-ha/understudy/internal/oserr"
	"github.com/understudy-ha/understudy/internal/wait"
)

const (
	// portPatience is how long a port that is taken is waited for. A master that has just died, or that closes its work, can have it for a
	// moment longer than the role.
	portPatience = 3 * time.Second
	portPause    = 20 * time.Millisecond
)

// listen opens an address as soon as its port is free. The error is that of the last attempt.
func listen(ctx context.Context, address string) (net.Listener, error) {
	patience, cancel := context.WithTimeout(ctx, portPatience)
	defer cancel()
	for {
		over := patience.Err() != nil
		listener, err := net.Listen("tcp", address)
		if over || !oserr.AddressInUse(err) {
			return listener, err
		}
		wait.Sleep(patience, portPause)
	}
}
