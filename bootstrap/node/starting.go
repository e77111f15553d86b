package node

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/role/host"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// startup tracks the progress of a node's start. A command to a node that is not up yet is answered with what the node is waiting for.
type startup struct {
	mu sync.Mutex // guards what follows
	// plugins lists the plugins that have not finished the current step.
	plugins []string
	step    string
	over    bool
}

// begin notes that the plugins are asked to do something now, such as "start".
func (s *startup) begin(step string, plugins []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.step, s.plugins = step, slices.Clone(plugins)
}

// done notes that a plugin has done it, or failed.
func (s *startup) done(plugin string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.plugins = slices.DeleteFunc(s.plugins, func(p string) bool { return p == plugin })
}

// end notes that the node is up.
func (s *startup) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.over = true
}

// text reports what the node waits for; it is empty when the node is up.
func (s *startup) text() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.over:
		return ""
	case len(s.plugins) == 0:
		return "it puts its parts together"
	case len(s.plugins) == 1:
		return fmt.Sprintf("it waits for the plugin %s to %s", s.plugins[0], s.step)
	}
	return fmt.Sprintf("it waits for the plugins %s to %s", strings.Join(s.plugins, ", "), s.step)
}

// Starting implements control.Node.
func (r *runner) Starting() string { return r.startup.text() }

// startingStatus is the status of a node that is not up yet.
func (r *runner) startingStatus(waits string) *controlv1.StatusResponse {
	return &controlv1.StatusResponse{
		NodeId: r.nodeID, Cluster: r.setup.cluster(), Version: r.setup.options.Version, Pid: int32(os.Getpid()),
		UptimeNanos: int64(time.Since(r.started)), Phase: string(host.PhaseStarting), Reason: waits, CannotLead: "it is starting",
		StopTimeoutNanos: int64(r.setup.cfg.StopTimeout),
	}
}

// IsStarting reports whether a status is that of a node that is not up yet. Such a status names no plugins; a node that is up has some, unless
// it runs without an election.
func IsStarting(s *controlv1.StatusResponse) bool {
	return s.Phase == string(host.PhaseStarting) && !s.Alone && len(s.Plugins) == 0
}
