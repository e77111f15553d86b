package host

import (
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// Status is the state of a node that is available without calling its plugins.
type Status struct {
	NodeID, Cluster string
	Phase           Phase
	// Fault is why the workload cannot run.
	Fault string
	// Role is the last report of the election; its Role is 0 while there is none.
	Role      contract.RoleReport
	RoleSince time.Duration
	// Mute is set if the failover plugin is hung, so that Role may be stale. CannotLead then gives that reason.
	Mute     bool
	GateOpen bool
	// GateLapsed is set if the gate is closed but reopens if the lease is renewed in the current term.
	GateLapsed bool
	GateValid  time.Duration
	// Stalls counts how often this process was detected to have been paused.
	Stalls uint64
	// CanLead is set if this node stands for election. Otherwise CannotLead is the reason.
	CanLead    bool
	CannotLead string
	// CheckFault is why the health check fails; empty if it passes, or if there is none.
	CheckFault string
	// Syncing is set while another node leads and this node's mirror has not caught up with it. The election would not promote this node.
	Syncing bool
	// Setback is the failure that made this node step down, and SetbackAge its age; empty if there was none.
	Setback    string
	SetbackAge time.Duration
	AdapterID  string
	// Adapter is nil between two workloads.
	Adapter *adapter.Status
}

// Status may be called at any time.
func (n *Node) Status() Status {
	n.mu.Lock()
	s := Status{
		NodeID: n.opt.NodeID, Cluster: n.opt.Cluster, AdapterID: n.opt.Workload.ID, Phase: n.phase, Fault: n.fault,
	}
	workload := n.workload
	n.mu.Unlock()
	if n.opt.Part != Alone {
		s.Role, s.RoleSince = n.election.roleSince()
		g := n.gate.State()
		s.GateOpen, s.GateLapsed, s.GateValid, s.Stalls = g.Open, g.Opened && !g.Open, g.Valid, g.Stalls
		s.Mute = n.election.isMute()
		s.CanLead, s.CannotLead = n.election.stand()
		s.Syncing = s.Role.Role == contract.RoleStandby && s.Role.MasterID != "" && !n.opt.Election.Unnamed && n.election.mirrorBehind()
		s.CheckFault = n.election.checkFault()
		s.Setback, s.SetbackAge = n.election.setback()
	} else {
		s.GateOpen = s.Phase == PhaseRunning
	}
	if workload != nil {
		a := workload.Status()
		s.Adapter = &a
	}
	return s
}

// Phase returns that field of Status, without the cost of the status of every workflow.
func (n *Node) Phase() Phase {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.phase
}

// Failover returns the failover plugin if it is up, for its status.
func (n *Node) Failover() (contract.Failover, bool) {
	plugin, up, _ := n.election.link.get()
	return plugin, up
}

// Role returns the last report of the election. Its Forms is the format version of the cluster, also while there is no report.
func (n *Node) Role() contract.RoleReport {
	role, _ := n.election.role()
	return role
}

// Mirror returns the connection to the mirror plugin. On a node without a mirror its queries return ErrNoMirror.
func (n *Node) Mirror() *MirrorLink { return n.mirror }
