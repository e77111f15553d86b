package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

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
		return "it is initialising"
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

// notifySystemd notifies systemd, if that has started the node, that the node is up, also as a standby, and then at intervals that it still
// works, until ctx ends. If that stops, systemd restarts the node. answers asks the node something; it hangs if the node does, and systemd
// gets no further notifications. wait returns when the last message has been sent.
func notifySystemd(ctx context.Context, answers func(), log *slog.Logger) (wait func()) {
	tell := func(state string) {
		if _, err := daemon.SdNotify(false, state); err != nil {
			log.Warn("could not send the status to systemd", "state", state, "error", err)
		}
	}
	tell(daemon.SdNotifyReady)
	interval, err := daemon.SdWatchdogEnabled(false)
	if err != nil {
		log.Warn("systemd's watchdog is not served", "error", err)
	}
	var watching sync.WaitGroup
	watching.Go(func() {
		defer func() {
			if !errors.Is(context.Cause(ctx), errRestart) {
				tell(daemon.SdNotifyStopping)
			}
		}()
		if interval == 0 {
			<-ctx.Done()
			return
		}
		ticker := time.NewTicker(interval / 3)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
				answers()
				tell(daemon.SdNotifyWatchdog)
			}
		}
	})
	return watching.Wait
}
