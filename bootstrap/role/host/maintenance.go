package host

import (
	"math"
	"sync/atomic"
	"time"
)

// maintenance is the part of a term in which an operator has the program stopped. Neither the health check nor fitness moves the role then.
type maintenance struct {
	// until is its end on the node's clock.
	until atomic.Int64
}

const openEnded = math.MaxInt64

// BeginMaintenance makes a master keep its role although its probes fail, at most for the rest of the term.
func (n *Node) BeginMaintenance() {
	if m := n.serving.Load(); m != nil {
		m.maintenance.until.Store(openEnded)
	}
}

// EndMaintenance lets probes count again when the health check has passed, or at the latest after grace.
func (n *Node) EndMaintenance(grace time.Duration) {
	if m := n.serving.Load(); m != nil {
		m.maintenance.until.CompareAndSwap(openEnded, int64(n.opt.Clock()+grace))
	}
}

func (n *Node) inMaintenance() bool {
	m := n.serving.Load()
	return m != nil && int64(n.opt.Clock()) < m.maintenance.until.Load()
}

// endGrace is called when the health check has passed.
func (n *Node) endGrace() {
	if m := n.serving.Load(); m != nil {
		if until := m.maintenance.until.Load(); until != openEnded {
			m.maintenance.until.CompareAndSwap(until, 0)
		}
	}
}
