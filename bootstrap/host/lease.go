package host

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"
)

// A workload that cannot ask the gate, a program, needs more of its mastership than the gate: the end of the lease, a
// copy of the liveness socket, and a way to say that it cannot go on.

// Failing is a Workload that can fail after it has been started.
type Failing interface {
	// Failed has an error when the workload cannot go on here. Stop is called then.
	Failed() <-chan error
}

// Cooling is an error after which this node should not stand for election for a while.
type Cooling interface {
	error
	CoolDown() time.Duration
}

// SetUnready keeps this node from standing for election for a reason, until it is called with "". It may be called at any time.
func (n *Node) SetUnready(reason string) {
	n.election.set(func(h *health) { h.unready = reason })
}

// failures is where a workload says that it has failed; nil if it never does.
func failures(w Workload) <-chan error {
	if f, ok := w.(Failing); ok {
		return f.Failed()
	}
	return nil
}

// failed gives a mastership up whose workload cannot go on.
func failed(err error, patience time.Duration) departure {
	d := departure{what: Demotion, reason: "the workload has failed: " + err.Error(), patience: patience, failure: err, setback: true}
	if cooling := (Cooling)(nil); errors.As(err, &cooling) {
		d.cooldown = cooling.CoolDown()
	}
	return d
}

// livenessPause is the time between two attempts to open a liveness socket whose port is taken.
const livenessPause = 50 * time.Millisecond

// awaitLiveness opens the liveness socket. A former life of this node may still hold a port that was named: the shim of
// its program does, until nothing is left of that, which takes no longer than the lease.
func (n *Node) awaitLiveness(ctx context.Context) (*liveness, error) {
	said := false
	for deadline := n.opt.Clock() + n.opt.Election.Patience; ; {
		l, err := listenLiveness(*n.opt.Election.Liveness, n.opt.NodeID, n.opt.Cluster, n.gate, n.log)
		if !errors.Is(err, syscall.EADDRINUSE) || n.opt.Clock() >= deadline {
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

// holdLiveness notes the socket, before the first mastership.
func (n *Node) holdLiveness(l *liveness) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.watched = l
}

// LivenessFile returns a duplicate of the liveness socket's listener, which is the caller's; nil if there is none.
// As long as one is open a connection to it is not refused. It may be called while the node runs.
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
