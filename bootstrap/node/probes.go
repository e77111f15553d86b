package node

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/need"
	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/bootstrap/role/fitness"
	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/internal/wait"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

const (
	// firstTest keeps the first connection test away from the start of the node.
	firstTest = time.Minute
	// watchStep is how often the adapter file in use is looked at.
	watchStep = time.Second
	// resourceInterval is the time between two checks of the free space and the certificates.
	resourceInterval = 5 * time.Second
	// workProbes is the group of the probes that the nodes compare. They are set together, because a node passes a probe that it lacks.
	workProbes = "work"
)

// setProbes gives the node's prober its probes, and replaces them after each reload until stop is called.
func (r *runner) setProbes(ctx context.Context) (stop func()) {
	prober, interval := r.Host().Prober(), r.setup.cfg.ConnectionTestInterval
	prober.Set("resources", host.Probe{
		Probe: fitness.Probe{Name: "free space and certificates", ReportOnly: true, Schedule: fitness.Schedule{Pause: resourceInterval, Timeout: resourceInterval}},
		Run:   func(context.Context) error { r.monitor.CheckResources(); return nil },
	})
	if r.engine.rehearsal != nil {
		prober.Set("certificates", r.certificateProbe())
	}
	if r.engine.Config() == nil || interval == 0 && r.engine.rehearsal == nil {
		prober.Set(workProbes, r.ownProbes()...)
		return func() {}
	}
	step := min(watchStep, cmp.Or(interval, watchStep))
	failures := &testFailures{nodeID: r.nodeID, log: r.log, board: &r.problems, byPath: map[string]health.Reason{}}
	r.failedTests.Store(failures)
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		var probed *spec.Config
		release := func() {}
		for wait.Sleep(ctx, step) {
			if cfg, old := r.engine.Config(), release; cfg != probed {
				probed, release = cfg, r.probeConnections(ctx, cfg, failures)
				old()
			}
		}
		release()
	})
	return func() {
		cancel()
		watching.Wait()
	}
}

// ownProbes returns the probes that do not depend on the adapter file.
func (r *runner) ownProbes() []host.Probe {
	if r.engine.rehearsal == nil {
		return r.machineProbes()
	}
	builds := host.Probe{Probe: fitness.Probe{Name: "the builds of the workflows", ReportOnly: true, Builds: true}, Run: r.engine.recheckBuilds}
	return append(append(r.machineProbes(), builds), r.engine.rehearsal.probes(r.setup.propertyNeeds())...)
}

// rehearse returns the probes for the needs of a release. The folders of a component with a local connection test become part of that test.
func (r *runner) rehearse(cfg *spec.Config, factory *components.Factory, connections []Connection) []host.Probe {
	h := r.engine.rehearsal
	if h == nil {
		return nil
	}
	plan := h.plan(cfg, factory)
	h.inUse.Store(plan)
	r.Host().PublishListeners(plan.listeners)
	var others []workflowNeed
	folders, isLocal := map[string][]workflowNeed{}, map[string]bool{}
	for i := range connections {
		if c := &connections[i]; c.local {
			isLocal[c.Path] = true
		}
	}
	for _, n := range plan.needs {
		switch {
		case n.Kind != need.KindFolder:
			others = append(others, n)
		case r.setup.cfg.ConnectionTestInterval == 0:
		case isLocal[n.Path]:
			folders[n.Path] = append(folders[n.Path], n)
		default:
			others = append(others, n)
		}
	}
	for i := range connections {
		if c := &connections[i]; len(folders[c.Path]) > 0 {
			c.run = h.withFolders(c.run, folders[c.Path])
		}
	}
	return h.probes(others)
}

// probeConnections sets the probes for one version of the adapter file. release is called when they have been replaced.
func (r *runner) probeConnections(ctx context.Context, cfg *spec.Config, failures *testFailures) (release func()) {
	// One factory serves all tests, so that a refused login is not repeated by each component that uses it.
	factory, err := r.assembly.probeFactory(cfg) //nolint:contextcheck // a check in a plugin has a timeout of its own
	if err != nil {
		r.log.Warn("the connection tests may be incomplete", "error", err)
	}
	var connections []Connection
	if r.setup.cfg.ConnectionTestInterval > 0 {
		connections = connectionsOf(r.setup.ownPart(cfg).Buildable(), factory, "")
	}
	probes := append(r.ownProbes(), r.rehearse(cfg, factory, connections)...)
	schedule := fitness.Schedule{Pause: r.setup.cfg.ConnectionTestInterval, Timeout: ConnectionTestTimeout}
	if failures.keep(connections) == 0 { // A reload may have corrected a failure, so that test is not delayed.
		schedule.First = min(firstTest, schedule.Pause)
	}
	hooked := r.engine.rehearsal != nil && r.engine.rehearsal.hooked
	for _, c := range connections {
		probes = append(probes, host.Probe{
			Probe:  fitness.Probe{Name: c.Path, Server: !c.local, Provisional: hooked, Workflow: c.Workflow, Quick: fitness.Timeout / 2, Schedule: schedule},
			Run:    func(ctx context.Context) error { return c.withoutAnswer(r.setup.secrets.Error(c.run(ctx))) },
			Report: func(err error, regular bool) { failures.record(&c, err, regular) },
		})
	}
	r.Host().Prober().Set(workProbes, probes...)
	failures.keep(connections)                                      // an old probe may have failed in between
	return func() { _ = factory.Close(context.WithoutCancel(ctx)) } // nothing of it has been opened
}

// withoutAnswer hides what a server has answered to a test that runs in the background, because its error goes to the log.
func (c *Connection) withoutAnswer(err error) error {
	if err == nil || c.local {
		return err
	}
	return redact.Reworded(err, redact.WithoutValues(err))
}

// RepeatConnectionTests implements control.Node.
func (r *runner) RepeatConnectionTests(_ context.Context, request *controlv1.RepeatConnectionTestsRequest) (*controlv1.RepeatConnectionTestsResponse, error) {
	for path := range r.failedTests.Load().current() {
		if slices.Contains(request.Paths, path) {
			r.Host().Prober().Repeat(path)
		}
	}
	return &controlv1.RepeatConnectionTestsResponse{}, nil
}

// repeatTestsOf repeats the connection tests that have led to these reasons.
func (r *runner) repeatTestsOf(reasons []health.Reason) {
	for path, failure := range r.failedTests.Load().current() {
		if slices.ContainsFunc(reasons, func(due health.Reason) bool { return due.Workflow == failure.Workflow && due.Step == failure.Step }) {
			r.Host().Prober().Repeat(path)
		}
	}
}

// testFailures turns the results of connection tests into health reasons. These leave out the full errors, which name accounts and
// files: the verdict is shown without a login.
type testFailures struct {
	nodeID string
	log    *slog.Logger
	board  *health.Board

	mu     sync.Mutex
	byPath map[string]health.Reason // guarded by mu
}

// record takes a result. Only a regular test begins a failure: any other has less time, and may compete with a stalled workflow for a session.
func (f *testFailures) record(c *Connection, err error, regular bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch _, failing := f.byPath[c.Path]; {
	case err != nil && regular && !failing:
		f.log.Warn("a connection test has failed", "component", c.Path, "error", err)
		step := c.Step
		if c.Workflow == "" {
			step = c.Path
		}
		f.byPath[c.Path] = health.Reason{
			Code: health.ConnectionTest, Level: health.Degraded, Workflow: c.Workflow, Step: step, Since: time.Now(),
			Text:   withCause(fmt.Sprintf("the connection test of %s (%s) fails on %s", c.Path, c.Type, f.nodeID), err.Error()),
			Remedy: fmt.Sprintf("run bootstrap test-connection on %s for the error; if that succeeds, or after bootstrap reload, the node repeats its test at once", f.nodeID),
		}
	case err == nil && failing:
		f.log.Info("a connection test succeeds again", "component", c.Path)
		delete(f.byPath, c.Path)
	default:
		return
	}
	f.publishLocked()
}

// current returns the failures by the paths of their components. f may be nil.
func (f *testFailures) current() map[string]health.Reason {
	if f == nil {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.byPath)
}

// keep forgets the failures of all other components, and returns how many remain.
func (f *testFailures) keep(connections []Connection) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.byPath, func(path string, _ health.Reason) bool {
		return !slices.ContainsFunc(connections, func(c Connection) bool { return c.Path == path })
	})
	f.publishLocked()
	return len(f.byPath)
}

func (f *testFailures) publishLocked() {
	f.board.Set(health.ConnectionTest.String(), slices.SortedFunc(maps.Values(f.byPath), func(a, b health.Reason) int { return cmp.Compare(a.Text, b.Text) }))
}
