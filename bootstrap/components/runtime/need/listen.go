package need

import (
	"context"
	"net"
	"time"

	"github.com/understudy-ha/understudy/internal/oserr"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/component"
)

const (
	// portPatience is how long a port that is taken is waited for. A master that has just died, or that closes its work, can have it for a
	// moment longer than the role.
	portPatience = 3 * time.Second
	portPause    = 20 * time.Millisecond
)

// Listen opens a TCP address as soon as its port is free. The error is that of the last attempt.
func Listen(ctx context.Context, address string) (net.Listener, error) {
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

const portClaim = "port"

// PortClaim returns the claim of a consumer that listens alone on its option address. All hosts of the machine include any one of them.
func PortClaim(address string) *component.Claim {
	host, port, _ := net.SplitHostPort(address) // the component reports an invalid address
	claim := &component.Claim{
		Kind: portClaim, Advice: "and only one can listen there; use one workflow with the producer switch, or give each its own port",
		Servers: []string{"localhost"}, Names: []string{port},
	}
	if host != "" && !net.ParseIP(host).IsUnspecified() {
		claim.Conditions = []string{host}
	}
	return claim
}

// IsPortClaim reports whether a claim, which may be nil, is a result of PortClaim.
func IsPortClaim(claim *component.Claim) bool { return claim != nil && claim.Kind == portClaim }
