package election

import (
	"cmp"
	"fmt"
	"time"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// ownHost is the last report of this node's host. The host counts as alive only while its reports keep arriving.
type ownHost struct {
	cluster.HostReport
	// at is when the report came; never before the first one, and after the host was lost.
	at time.Duration
	// patience is how long the host may be silent.
	patience time.Duration
	// exited: the host process and all its programs have exited. No report follows.
	exited bool
}

// responsive reports whether the host's last report is still valid.
func (h *ownHost) responsive(now time.Duration) bool { return now-h.at <= h.patience }

// silence describes why there is no valid report of the host.
func (h *ownHost) silence(now time.Duration) string {
	if h.at == never {
		return "the host has exited, or has disconnected from this plugin"
	}
	return fmt.Sprintf("the host has been silent for %v", (now - h.at).Round(time.Millisecond))
}

// obstacle explains why the host could not begin to work now; empty if it could.
func (h *ownHost) obstacle(now time.Duration) string {
	switch {
	case h.at == never:
		return "the host does not report"
	case !h.responsive(now):
		return "the host is silent"
	case !h.CanLead:
		return cmp.Or(h.Reason, "the host cannot lead")
	case h.GateOpen || !h.AtRest:
		return "its work has not stopped yet"
	}
	return ""
}

// heldSet returns the stamp of the host's in-sync set if the node id is a member of that set; otherwise zero.
func (h *ownHost) heldSet(id string) cluster.SetStamp {
	if !h.Set.Has(id) {
		return cluster.SetStamp{}
	}
	return h.Set.Stamp()
}
