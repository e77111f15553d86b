package host

import (
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// Guard returns a factory whose components obey the lease of this node, see gate.Gate.Guard.
func (n *Node) Guard(factory ports.Factory) ports.Factory {
	if n.opt.Part == Alone {
		return factory
	}
	return n.gate.Guard(factory, n.fenced)
}

// fenced records a newer term that a receiver has reported.
func (n *Node) fenced(by contract.Term) {
	n.election.set(func(h *health) {
		if h.fencedBy.Less(by) {
			h.fencedBy = by
		}
	})
}
