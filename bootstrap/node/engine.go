package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/components/failedstore"
	"github.com/understudy-ha/understudy/bootstrap/control"
	"github.com/understudy-ha/understudy/bootstrap/host"
	"github.com/understudy-ha/understudy/bootstrap/supervisor"
	"github.com/understudy-ha/understudy/profiler"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// failedFolder is where, in the data folder, messages are kept that have failed.
const failedFolder = "failed"

// engine is the adapter of the current mastership, and what is kept from one mastership to the next.
type engine struct {
	setup  *setup
	nodeID string
	log    *slog.Logger
	// host returns the host, which exists before the first adapter is built.
	host func() *host.Node
	// jobs starts the programs of workflows. It is set together with the host.
	jobs supervisor.Launcher

	adapter atomic.Pointer[adapter.Adapter]
	// first is the factory that adapter was built with; nil before.
	first atomic.Pointer[components.Factory]
	// config is the adapter file as it was reloaded last, nil before.
	config atomic.Pointer[spec.Config]

	// missing are warnings from when the adapter file was read: folders and servers that its components had not found. nil for none.
	missing atomic.Pointer[[]string]

	// changing is locked while an adapter is built or reloaded. It guards workload, the last one that was built.
	changing sync.Mutex
	workload *workload

	mu     sync.Mutex
	failed *failedstore.Store // guarded by mu; nil before the first adapter

	// comparisonFault is why the last comparison of that store with the mirror failed; empty if it did not.
	comparisonFault atomic.Pointer[string]
}

// Config returns the adapter file as it was read last; nil if the node has no adapter.
func (e *engine) Config() *spec.Config {
	if cfg := e.config.Load(); cfg != nil {
		return cfg
	}
	return e.setup.adapter
}

// Adapter implements control.Engine.
func (e *engine) Adapter() *adapter.Adapter { return e.adapter.Load() }

// FailedStore returns the store of this node, which is opened once.
func (e *engine) FailedStore() (*failedstore.Store, error) {
	cfg := e.Config()
	if cfg == nil {
		return nil, control.ErrNoAdapter
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	limits := failedstore.Limits{MaxMessages: cfg.Failed.MaxMessages, MaxBytes: e.setup.failedBytes(cfg.Failed)}
	if e.failed != nil {
		e.failed.SetLimits(limits)
		return e.failed, nil
	}
	store, err := failedstore.Open(filepath.Join(e.setup.cfg.DataDir, failedFolder), limits)
	e.failed = store
	return store, err
}

// buildAdapter makes the adapter of one mastership, with components of its own.
func (e *engine) buildAdapter(weaver *profiler.Weaver) (*workload, error) {
	e.changing.Lock()
	defer e.changing.Unlock()
	cfg := e.Config()
	store, err := e.FailedStore()
	if err != nil {
		return nil, err
	}
	factory, err := e.setup.factory(cfg, e.log, e.jobs, nil)
	if err != nil {
		return nil, err
	}
	options := adapter.Options{Failed: store, RemoveFinished: e.removeFinished, Memory: e.setup.budget, MaxMirrored: e.setup.maxMirrored()}
	a, err := adapter.New(cfg, e.host().Guard(factory), weaver, e.log, options)
	if err != nil {
		return nil, errors.Join(err, factory.Close(context.Background()))
	}
	w := &workload{Adapter: a, factory: factory}
	e.first.Store(factory)
	e.workload = w
	e.adapter.Store(a)
	return w, nil
}

// workload is an adapter with the factory that its components live on.
type workload struct {
	*adapter.Adapter

	mu sync.Mutex
	// factory changes with a reload; guarded by mu.
	factory *components.Factory
	closed  bool
}

var (
	_ host.Workload  = (*workload)(nil)
	_ host.Failing   = (*workload)(nil)
	_ host.Taker     = (*workload)(nil)
	_ host.Concluder = (*workload)(nil)
)

// Close implements host.Workload.
func (w *workload) Close(ctx context.Context) error {
	err := w.Adapter.Close(ctx)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
	return errors.Join(err, w.factory.Close(ctx))
}

// current returns the factory of the components that run; nil if the adapter is closed.
func (w *workload) current() *components.Factory {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		return nil
	}
	return w.factory
}

// changeOver reloads the adapter by cfg, whose components have been checked. fresh is the factory for it. The factory that is not needed any
// more is closed: the old one, or fresh if the reload has failed.
func (w *workload) changeOver(ctx context.Context, cfg *spec.Config, fresh *components.Factory, guard func(ports.Factory) ports.Factory) (adapter.Change, []error, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change, faults, err := w.Reload(ctx, cfg, guard(fresh))
	unneeded := fresh
	if err == nil {
		unneeded, w.factory = w.factory, fresh
	}
	if failed := unneeded.Close(ctx); failed != nil {
		faults = append(faults, fmt.Errorf("close what is not needed any more: %w", failed))
	}
	return change, faults, err
}

// Reload implements control.Engine. If something is wrong with the file that is the error, and nothing is changed.
func (e *engine) Reload(ctx context.Context, request *controlv1.ReloadRequest) (*controlv1.ReloadResponse, error) {
	old := e.Config()
	if old == nil {
		return nil, control.ErrNoAdapter
	}
	e.changing.Lock()
	defer e.changing.Unlock()
	w := e.workload
	var before *components.Factory
	if w != nil {
		before = w.current()
	}
	cfg, fresh, err := e.readAdapter(ctx, old.File, before)
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, "nothing was changed:\n"+err.Error())
	}
	if err := e.surveyReload(request.DryRun, old, cfg, fresh); err != nil { //nolint:contextcheck // what it builds ends with the factory
		return nil, status.Error(codes.FailedPrecondition, "nothing was changed:\n"+errors.Join(err, fresh.Close(ctx)).Error())
	}
	if request.DryRun || w == nil { // it is not built otherwise now
		if faults := fresh.Build(ctx, cfg.Specs); len(faults) > 0 {
			return nil, status.Error(codes.FailedPrecondition, "nothing was changed:\n"+errors.Join(errors.Join(faults...), fresh.Close(ctx)).Error())
		}
		change := adapter.Change{}
		if w != nil {
			change = w.Compare(cfg, fresh)
		}
		if !request.DryRun {
			e.useConfig(cfg, fresh)
		}
		return reloadProto(change, cfg, nil), fresh.Close(ctx)
	}
	// What has begun goes on when the caller has gone.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), ReloadTimeout(len(w.Status().Workflows), e.setup.cfg.StopTimeout))
	defer cancel()
	change, faults, err := w.changeOver(ctx, cfg, fresh, e.host().Guard)
	if err != nil && !errors.Is(err, ports.ErrStopping) { // the next mastership's is built by the new file
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	e.useConfig(cfg, fresh)
	if _, err := e.FailedStore(); err != nil { // it has new limits now
		faults = append(faults, err)
	}
	e.log.Warn("the adapter file was reloaded", "changed", change.Changed, "added", change.Added, "removed", change.Removed,
		"digest", cfg.Digest, "faults", errors.Join(faults...))
	return reloadProto(change, cfg, faults), nil
}

// surveyReload looks at what the new file needs on this machine. As at a start a standby only warns: it may get its folders later, and
// the ports may be those of the master.
func (e *engine) surveyReload(dryRun bool, old, cfg *spec.Config, fresh *components.Factory) error {
	switch {
	case e.host().Status().Phase == host.PhaseRunning:
		return errors.Join(fresh.SurveyReload(old, cfg)...)
	case dryRun:
		return nil
	}
	faults, warnings := fresh.Survey(cfg.Specs)
	missing := texts(faults)
	for _, warning := range slices.Concat(missing, texts(warnings)) {
		e.log.Warn(warning)
	}
	e.missing.Store(&missing)
	return nil
}

// useConfig makes another file the one that counts, and says so to the others.
func (e *engine) useConfig(cfg *spec.Config, factory *components.Factory) {
	e.setup.surveySources(cfg, factory)
	e.config.Store(cfg)
	e.host().Reloaded(e.setup.workloadDigest(cfg))
}

// ReloadTimeout is what all workflows together may take to be stopped, and what is new to be started.
func ReloadTimeout(workflows int, stop time.Duration) time.Duration {
	return time.Duration(1+workflows) * stop
}

// readAdapter reads and checks an adapter file, and makes a factory for it. before is the factory in use, nil if there is none.
func (e *engine) readAdapter(ctx context.Context, file string, before *components.Factory) (*spec.Config, *components.Factory, error) {
	cfg, err := spec.Load(file)
	if cfg == nil {
		return nil, nil, err
	}
	factory, broken := e.setup.factory(cfg, e.log, e.jobs, before) //nolint:contextcheck // a check in a plugin has a timeout of its own
	if err = errors.Join(err, broken, spec.Check(cfg, factory)); err != nil {
		return nil, nil, errors.Join(err, factory.Close(ctx))
	}
	return cfg, factory, nil
}

func reloadProto(change adapter.Change, cfg *spec.Config, faults []error) *controlv1.ReloadResponse {
	out := &controlv1.ReloadResponse{
		Unchanged: change.Unchanged, Changed: change.Changed, Added: change.Added, Removed: change.Removed, Digest: cfg.Digest,
	}
	for _, err := range faults {
		out.Faults = append(out.Faults, control.Text(err.Error()))
	}
	return out
}

// reloadAt reloads the adapter file at each hangup, until stop is called.
func (e *engine) reloadAt(ctx context.Context, hangups <-chan os.Signal) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		for {
			select {
			case <-hangups:
				if _, err := e.Reload(ctx, &controlv1.ReloadRequest{}); err != nil {
					e.log.Error("the adapter file was not reloaded", "error", status.Convert(err).Message())
				}
			case <-ctx.Done():
				return
			}
		}
	})
	return func() {
		cancel()
		watching.Wait()
	}
}
