package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/role/fitness"
	"github.com/understudy-ha/understudy/internal/connect"
)

// CheckConfig configures the node's health check.
type CheckConfig struct {
	// Probe returns nil if the node is healthy, and otherwise the reason. See CommandProbe and URLProbe.
	Probe func(ctx context.Context) error
	// Interval is the pause between two checks, and Timeout limits each check.
	Interval, Timeout time.Duration
	// Rise consecutive successes make the node healthy, and Fall consecutive failures unhealthy. The very first result counts immediately,
	// unless OnlyMaster is set.
	Rise, Fall int
	// Cooldown is how long the node does not stand for election after it stepped down because of a failed check.
	Cooldown time.Duration
	// OnlyMaster runs the check only while the workload runs.
	OnlyMaster bool
}

// verdict applies the rise and fall thresholds to check results. It has no clock and no I/O.
type verdict struct {
	rise, fall int
	// known is set after the first result. good is the current verdict, and run counts the consecutive results that contradict it.
	known, good bool
	run         int
}

// take records a result and reports whether the verdict changed.
func (v *verdict) take(good bool) (changed bool) {
	switch {
	case !v.known:
		v.known, v.good, v.run = true, good, 0
		return true
	case good == v.good:
		v.run = 0
		return false
	}
	need := v.fall
	if good {
		need = v.rise
	}
	if v.run++; v.run < need {
		return false
	}
	v.good, v.run = good, 0
	return true
}

// checkName names the health check in the Prober.
const checkName = "failover.check"

// scheduleCheck has the health check run. With OnlyMaster it follows the phase until ctx ends.
func (n *Node) scheduleCheck(ctx context.Context) {
	if !n.opt.Check.OnlyMaster {
		n.prober.Set(checkName, n.checkProbe())
		return
	}
	for ctx.Err() == nil {
		working, changed := n.working()
		if working {
			n.prober.Set(checkName, n.checkProbe())
		} else {
			n.prober.Set(checkName)
			n.election.set(func(h *health) { h.checkFault = "" }) // the last result does not apply to a stopped workload
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// checkProbe returns a probe that reports its verdict to the election, and makes an unhealthy master step down.
func (n *Node) checkProbe() Probe {
	cfg := n.opt.Check
	v, schedule := verdict{rise: cfg.Rise, fall: cfg.Fall}, fitness.Schedule{Pause: cfg.Interval, Timeout: cfg.Timeout}
	if cfg.OnlyMaster { // A workload that has just started gets one interval before its first check.
		v.known, v.good, schedule.First = true, true, cfg.Interval
	}
	return Probe{Probe: fitness.Probe{Name: checkName, Schedule: schedule, ReportOnly: true}, Run: cfg.run, Report: func(err error, _ bool) {
		if err == nil {
			n.endGrace()
		} else if n.inMaintenance() {
			return
		}
		if err != nil && (v.good || !v.known) {
			n.log.Warn("the node's check failed", "error", err)
		}
		switch {
		case !v.take(err == nil):
		case v.good:
			n.log.Info("the node's check is good")
			n.election.set(func(h *health) { h.checkFault = "" })
		default:
			n.election.set(func(h *health) { h.checkFault = fmt.Sprintf("its check fails: %v", err) })
			wake(n.unfit)
		}
	}}
}

// run reports a timeout instead of the error that it has caused.
func (c *CheckConfig) run(ctx context.Context) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("the check panicked: %v", r)
		}
	}()
	err = c.Probe(ctx)
	if late := context.Cause(ctx); err != nil && late != nil && !errors.Is(err, late) {
		return late
	}
	return err
}

// CommandProbe returns a probe that runs a program and succeeds on exit status 0. The output is logged at debug level, and its last line is
// included in the error of a failed check. When ctx ends the program's process group is killed.
func CommandProbe(words, env []string, log *slog.Logger) func(ctx context.Context) error {
	return func(ctx context.Context) error {
		err := program{words: words, env: env, line: func(text string) { log.Debug("check: " + text) }}.run(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", words[0], err)
		}
		return nil
	}
}

// maxCheckBody bounds what is read of an answer.
const maxCheckBody = 64 << 10

// URLProbe returns a probe that gets a URL and succeeds on a 2xx status. Each check opens a new connection, because a reused one does not
// show that the server accepts connections. Redirects are followed, and proxies are not used.
func URLProbe(address string) func(ctx context.Context) error {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.DisableKeepAlives, transport.Proxy, transport.DialContext = true, nil, connect.Dialer{}.DialContext
	client := &http.Client{Transport: transport}
	return func(ctx context.Context) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, http.NoBody)
		if err != nil {
			return err
		}
		answer, err := client.Do(request)
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		_, _ = io.Copy(io.Discard, io.LimitReader(answer.Body, maxCheckBody))
		if answer.StatusCode < 200 || answer.StatusCode > 299 {
			return fmt.Errorf("%s answered %s", request.URL.Redacted(), answer.Status)
		}
		return nil
	}
}
