package host

import (
	"context"

	"github.com/understudy-ha/understudy/profiler"
)

// AgentJoined is called when an agent has begun to hook the start of the adapter on a running node. A standby has asked the other agents
// before it stood for election, and asks this one now. Otherwise a veto would show only after a promotion, while no node works.
func (n *Node) AgentJoined(ctx context.Context, hook profiler.Hook) {
	if n.opt.Part == Alone || n.Phase() != PhaseStandby {
		return
	}
	err := hook.Before(ctx, n.opt.Workload.joinpoint())
	if err == nil || ctx.Err() != nil {
		return
	}
	select {
	case n.vetoes <- err:
	default: // one veto is enough
	}
}

// AgentLeft is called when an agent no longer has its joinpoints. A start that it has vetoed is retried immediately.
func (n *Node) AgentLeft() { wake(n.retry) }
