package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/internal/wait"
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

// checker runs the health check and notifies the node when the verdict changes.
type checker struct {
	cfg CheckConfig
	log *slog.Logger
	// changed receives the reason why the node is unhealthy, or "" if it is healthy.
	changed func(fault string)
	// working returns whether the workload runs, and a channel that is closed when that changes.
	working func() (bool, <-chan struct{})
}

// run checks until ctx ends.
func (c *checker) run(ctx context.Context) {
	if !c.cfg.OnlyMaster {
		c.rounds(ctx, 0)
		return
	}
	for ctx.Err() == nil {
		working, changed := c.working()
		if working {
			// A workload that has just started gets one interval before its first check.
			c.roundsUntil(ctx, changed)
			c.changed("") // the last result does not apply to a stopped workload
			continue
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// roundsUntil checks until ctx ends or changed is closed.
func (c *checker) roundsUntil(ctx context.Context, changed <-chan struct{}) {
	ctx, cancel := context.WithCancel(ctx)
	var rounds sync.WaitGroup
	defer rounds.Wait()
	defer cancel()
	rounds.Go(func() { c.rounds(ctx, c.cfg.Interval) })
	select {
	case <-changed:
	case <-ctx.Done():
	}
}

// rounds checks again and again until ctx ends.
func (c *checker) rounds(ctx context.Context, first time.Duration) {
	v := verdict{rise: c.cfg.Rise, fall: c.cfg.Fall}
	if c.cfg.OnlyMaster {
		v.known, v.good = true, true
	}
	for pause := first; ; pause = c.cfg.Interval {
		if !wait.Sleep(ctx, pause) {
			return
		}
		err := c.once(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil && (v.good || !v.known) {
			c.log.Warn("the node's check failed", "error", err)
		}
		if !v.take(err == nil) {
			continue
		}
		if v.good {
			c.log.Info("the node's check is good")
			c.changed("")
			continue
		}
		c.changed(fmt.Sprintf("its check fails: %v", err))
	}
}

// once runs the check once, and returns nil if it passes.
func (c *checker) once(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, c.cfg.Timeout, fmt.Errorf("no answer within %s", c.cfg.Timeout))
	defer cancel()
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("the check panicked: %v", r)
		}
	}()
	err = c.cfg.Probe(ctx)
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
	transport.DisableKeepAlives, transport.Proxy = true, nil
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

// checker returns a checker that reports its verdict to the election and makes an unhealthy master step down.
func (n *Node) checker(cfg CheckConfig) *checker {
	return &checker{cfg: cfg, log: n.log, working: n.working, changed: func(fault string) {
		n.election.set(func(h *health) { h.checkFault = fault })
		if fault != "" {
			wake(n.unfit)
		}
	}}
}
