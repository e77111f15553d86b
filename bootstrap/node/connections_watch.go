package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/health"
)

const (
	// connectionTestCode is the code of a failed test among the reasons of the health verdict.
	connectionTestCode = "connection-test"
	// earlyTest is the time until the first test, which keeps it away from the start of the node. It is also the time until the next
	// test of a server that could not be reached: no login was attempted, so no account can be locked.
	earlyTest = time.Minute
	// watchStep is how often the schedule and the adapter file in use are looked at.
	watchStep = time.Second
)

// connectionWatch repeats the connection tests of one version of the adapter file, and reports their failures.
type connectionWatch struct {
	nodeID   string
	interval time.Duration
	log      *slog.Logger
	test     func(context.Context, *Connection)
	report   func([]health.Reason)
	watched  []watchedConnection
}

type watchedConnection struct {
	Connection
	due time.Time
	// failingSince is zero unless the last test has failed.
	failingSince time.Time
}

// watchConnections tests the connections every connection.test.interval, in every role, until stop is called.
func (r *runner) watchConnections(ctx context.Context) (stop func()) {
	interval := r.setup.cfg.ConnectionTestInterval
	if interval == 0 || r.engine.Config() == nil {
		r.setProbes(nil)
		return func() {}
	}
	w := &connectionWatch{
		nodeID: r.nodeID, interval: interval, log: r.log,
		test: func(ctx context.Context, c *Connection) {
			if r.setup.test(ctx, c, ConnectionTestTimeout); ctx.Err() == nil {
				r.Host().Prober().Record(c.Path, c.Took, ConnectionTestTimeout, testFailure(c.Err))
			}
		},
		report: func(reasons []health.Reason) { r.problems.Set(connectionTestCode, reasons) },
	}
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		for ctx.Err() == nil {
			r.watchVersion(ctx, w, r.engine.Config())
		}
	})
	return func() {
		cancel()
		watching.Wait()
	}
}

// watchVersion returns when ctx ends, or the adapter file has been reloaded.
func (r *runner) watchVersion(ctx context.Context, w *connectionWatch, cfg *spec.Config) {
	ticker := time.NewTicker(min(watchStep, w.interval))
	defer ticker.Stop()
	step := func() bool {
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
		return ctx.Err() == nil && r.engine.Config() == cfg
	}
	// A reload may have corrected a failure, so that test is not delayed.
	first, failing := time.Now().Add(min(earlyTest, w.interval)), len(w.reasons()) > 0
	if !failing && !step() {
		return
	}
	// One factory serves all tests, so that a refused login is not repeated by each component that uses it.
	factory, err := r.assembly.factory(cfg, slog.New(slog.DiscardHandler), nil, nil) //nolint:contextcheck // a check in a plugin has a timeout of its own
	if err != nil {
		r.log.Warn("the connection tests may be incomplete", "error", err)
	}
	defer func() { _ = factory.Close(context.WithoutCancel(ctx)) }() // nothing of it has been opened
	connections := connectionsOf(r.setup.ownPart(cfg), factory, "")
	r.setProbes(connections)
	for !failing && time.Now().Before(first) {
		if !step() {
			return
		}
	}
	w.replace(connections)
	for w.testDue(ctx); step(); {
		w.testDue(ctx)
	}
}

// replace makes all connections due. A failure is reported until its component has been tested again.
func (w *connectionWatch) replace(connections []Connection) {
	since := map[string]time.Time{}
	for i := range w.watched {
		since[w.watched[i].Path] = w.watched[i].failingSince
	}
	w.watched = nil
	for _, c := range connections {
		w.watched = append(w.watched, watchedConnection{Connection: c, failingSince: since[c.Path]})
	}
	w.report(w.reasons())
}

// testDue runs the tests that are due, one at a time.
func (w *connectionWatch) testDue(ctx context.Context) {
	for i := range w.watched {
		c := &w.watched[i]
		if time.Now().Before(c.due) {
			continue
		}
		if w.test(ctx, &c.Connection); ctx.Err() != nil {
			return
		}
		c.due = time.Now().Add(w.interval)
		if network, is := errors.AsType[*net.OpError](c.Err); is && network.Op == "dial" {
			c.due = time.Now().Add(min(earlyTest, w.interval))
		}
		switch failing := !c.failingSince.IsZero(); {
		case c.Failed() && !failing:
			c.failingSince = time.Now()
			w.log.Warn("a connection test has failed", "component", c.Path, "error", c.Err)
		case !c.Failed() && failing:
			c.failingSince = time.Time{}
			w.log.Info("a connection test succeeds again", "component", c.Path)
		default:
			continue
		}
		w.report(w.reasons())
	}
}

// reasons leave out the errors, which name servers, accounts and files: the verdict is shown without a login.
func (w *connectionWatch) reasons() (reasons []health.Reason) {
	for i := range w.watched {
		c := &w.watched[i]
		if c.failingSince.IsZero() {
			continue
		}
		step := c.Step
		if c.Workflow == "" {
			step = c.Path
		}
		reasons = append(reasons, health.Reason{
			Code: connectionTestCode, Level: health.Degraded, Workflow: c.Workflow, Step: step, Since: c.failingSince,
			Text:   fmt.Sprintf("the connection test of %s (%s) fails on %s", c.Path, c.Type, w.nodeID),
			Remedy: fmt.Sprintf("run bootstrap test-connection on %s for the error; after correcting it, bootstrap reload repeats the test at once", w.nodeID),
		})
	}
	return reasons
}
