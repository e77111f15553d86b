package elector

import (
	"time"

	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/plugins/lease"
)

// hostState is the last known state of this node's host.
type hostState struct {
	// report is the last one, and reportedAt when it came; 0 if none has.
	report     contract.HostReport
	reportedAt time.Duration
	// digest is that of the adapter file.
	digest string
	// veto is why the election keeps this node from leading although the host could; empty if it does not.
	veto string
}

func (h *hostState) canLead() bool { return h.report.CanLead && h.veto == "" }

// obstacle is why this node cannot lead; empty if it can.
func (h *hostState) obstacle() string {
	if h.report.CanLead {
		return h.veto
	}
	return h.report.Reason
}

// takeReport applies a report of the host.
func (c *campaign) takeReport(r contract.HostReport) {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := c.host.report
	c.host.report, c.host.reportedAt = r, c.clock()
	if r.AdapterDigest != "" {
		c.host.digest = r.AdapterDigest
	}
	// Resign if the host has learned of its term, is idle and cannot lead. A host that has not learned of the term yet may still start.
	if term := c.machine.State(c.host.reportedAt).Term; term != 0 && r.AtRest && !r.GateOpen && !r.CanLead && r.Heard != nil && *r.Heard == c.termOf(term) {
		c.machine.Resign(term, "")
	}
	c.updateHostLocked()
	c.publishLocked()
	wake(c.wakeLease)
	if r.CanLead != last.CanLead || r.Set.Stamp() != last.Set.Stamp() || r.MirrorInSync != last.MirrorInSync || r.MirrorAddress != last.MirrorAddress ||
		r.Handicap != last.Handicap || r.Fitness != last.Fitness {
		wake(c.wakeAnnounce)
	}
}

// hostLost stops the renewals when the session with the host has ended, by making the last report too old. The next report resumes them.
func (c *campaign) hostLost() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.host.reportedAt = c.clock() - 2*c.timing.Beat - 1
	c.updateHostLocked()
}

// updateHostLocked passes the host's last report and this node's rank to the machine.
func (c *campaign) updateHostLocked() {
	r := &c.host.report
	c.forgetRemovedLocked()
	c.host.veto = c.vetoLocked()
	c.machine.SetHost(lease.Host{
		At: c.host.reportedAt, CanLead: c.host.canLead(), Set: c.wantedSetLocked(), Liveness: r.Liveness, Formats: c.formatsLocked(),
		Rank:       c.peers.rank(c.memberLocked(), c.machine.LastHolder(), c.clock(), c.peerTimeout()),
		LatestTerm: max(r.Later.Number, r.Mirror.Term.Number, r.Set.Term.Number, c.peers.latestTerm()),
	})
}
