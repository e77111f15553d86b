package health

import (
	"slices"
	"strings"
)

// blameKey corrects the advice for nodes that may only seem to be down, because their keys differ. A recovery of the voters would then
// start a second cluster. The sender is not authenticated and may be of another cluster, so it is no reason by itself.
func blameKey(own *Report, reasons []Reason) {
	if !own.UnknownKey || !slices.ContainsFunc(reasons, func(r Reason) bool { return r.Code == NodeMissing }) {
		return
	}
	for i := range reasons {
		if r := &reasons[i]; r.Code == NoMaster || r.Code == NodeMissing {
			r.Remedy = "A running node uses a key that " + own.Node + " does not know. If a node has missed a key rotation, copy the current " +
				"key file to it, and restart it. Otherwise: " + r.Remedy
		}
	}
}

// blameGeneration corrects the advice for a superseded cluster, which has no master although its nodes and its network work.
func blameGeneration(own *Report, reasons []Reason) {
	cause := slices.IndexFunc(own.Problems, func(r Reason) bool { return r.Code == Superseded })
	vacancy := slices.IndexFunc(reasons, func(r Reason) bool { return r.Code == NoMaster })
	if cause >= 0 && vacancy >= 0 {
		reasons[vacancy].Remedy = own.Problems[cause].Remedy
	}
}

const checkHeartbeats = "Check that the switches forward multicast, that the firewalls pass failover.port (with TCP, failover.tcp.port), and " +
	"failover.interface. On a network without multicast, set failover.socket.mode=tcp."

// blameHeartbeats corrects the advice for a cluster whose missing nodes are running. A recovery of the voters would start a second cluster.
func blameHeartbeats(v View, reasons []Reason) {
	var running []string
	for _, m := range v.Members {
		if v.isMissing(m) && m.Responds {
			running = append(running, m.Node)
		}
	}
	vacancy := slices.IndexFunc(reasons, func(r Reason) bool { return r.Code == NoMaster })
	if len(running) > 0 && vacancy >= 0 {
		reasons[vacancy].Remedy = "The heartbeats of " + strings.Join(running, ", ") + " are lost on the network. " + checkHeartbeats
	}
}

// blameStep corrects the advice for messages that are late or absent because a step of their workflow cannot work.
func blameStep(reasons []Reason) {
	for i := range reasons {
		r := &reasons[i]
		if r.Code != OldMessage && r.Code != Backlog && r.Code != Silence {
			continue
		}
		cause := slices.IndexFunc(reasons, func(other Reason) bool { return other.Code == Disconnected && other.Workflow == r.Workflow })
		if cause >= 0 {
			r.Remedy = "First correct the step of this workflow that cannot work; `bootstrap status` shows its error. Otherwise: " + r.Remedy
		}
	}
}

// outage describes a step that has reported for some time that it cannot work. Only some causes are a missing connection; others are a
// missing table, folder or permission.
func outage(s *Step) string {
	networkErrors := []string{"dial tcp", "connection re", "no such host", "network is unreachable", "no route to host", "not connected"}
	what := "has been unable to work"
	if slices.ContainsFunc(networkErrors, func(text string) bool { return strings.Contains(s.Cause, text) }) {
		what = "has had no connection"
	}
	return because(what+" at step "+s.ID+" for "+age(s.Disconnected), s.Cause)
}
