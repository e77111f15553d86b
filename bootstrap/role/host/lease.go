package host

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/understudy-ha/understudy/internal/oserr"
)

// A workload that cannot check the gate, such as an external program, needs three more things from the host: the end of the lease, a copy
// of the liveness socket, and a way to report a failure.

// Failing is a Workload that can fail after it has been started.
type Failing interface {
	// Failed delivers an error when the workload cannot continue on this node. The host then calls Stop.
	Failed() <-chan error
}

// Cooling is an error after which this node should not stand for election for a while.
type Cooling interface {
	error
	CoolDown() time.Duration
}

// failures returns the channel on which a workload reports its failure; nil if it does not implement Failing.
func failures(w Workload) <-chan error {
	if f, ok := w.(Failing); ok {
		return f.Failed()
	}
	return nil
}

// failed returns the departure for a workload that has failed.
func failed(err error, patience time.Duration) departure {
	d := departure{what: Demotion, reason: "the workload has failed: " + err.Error(), patience: patience, failure: err, setback: true}
	if cooling := (Cooling)(nil); errors.As(err, &cooling) {
		d.cooldown = cooling.CoolDown()
	}
	return d
}

// livenessPause is the time between two attempts to open a liveness socket whose port is taken.
const livenessPause = 50 * time.Millisecond

// awaitLiveness opens the liveness socket, and retries while the port is in use. The shim of this node's previous process holds a
// configured port until its program has exited, which takes no longer than the lease.
func (n *Node) awaitLiveness(ctx context.Context) (*liveness, error) {
	said := false
	for deadline := n.opt.Clock() + n.opt.Election.Patience; ; {
		l, err := listenLiveness(*n.opt.Election.Liveness, n.opt.NodeID, n.opt.Cluster, n.gate, n.log)
		if !oserr.AddressInUse(err) || n.opt.Clock() >= deadline {
			return l, err
		}
		if !said {
			said = true
			n.log.Warn("the liveness socket's port is taken; waiting in case a former life of this node is still stopping its work", "error", err)
		}
		select {
		case <-time.After(livenessPause):
		case <-ctx.Done():
			return nil, err
		}
	}
}

// holdLiveness stores the socket for LivenessFile. It is called before the first term.
func (n *Node) holdLiveness(l *liveness) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.watched = l
}

// LivenessFile returns a duplicate of the liveness listener, which the caller must close; nil if there is none. Connections to the socket
// are not refused while any duplicate is open. It may be called while the node runs.
func (n *Node) LivenessFile() (*os.File, error) {
	n.mu.Lock()
	watched := n.watched
	n.mu.Unlock()
	if watched == nil {
		return nil, nil
	}
	listener, ok := watched.listener.(interface{ File() (*os.File, error) })
	if !ok {
		return nil, fmt.Errorf("the liveness socket is a %T", watched.listener)
	}
	return listener.File()
}
