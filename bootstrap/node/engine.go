package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/failedstore"
	"github.com/understudy-ha/understudy/bootstrap/adapter/keyorder"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/adapter/watch"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/bootstrap/history"
	"github.com/understudy-ha/understudy/bootstrap/management/control"
	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/bootstrap/role/supervisor"
	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/profiler"
)

// failedFolder is where, in the data folder, messages are kept that have failed.
const failedFolder = "failed"

// engine holds the adapter of the current term, and the state that is kept from one term to the next.
type engine struct {
	setup    *setup
	assembly *assembly
	nodeID   string
	log      *slog.Logger
	// host returns the host, which exists before the first adapter is built.
	host func() *host.Node
	// jobs starts the programs of workflows. It is set together with the host.
	jobs supervisor.Launcher
	// rehearsal is nil on a node that never waits for a promotion. It is set together with the host.
	rehearsal *rehearsal
	// history is nil if the node keeps none.
	history *history.History
	watches *watch.Hub
	// commands passes failed messages to the master, and their edits to the audit trail.
	commands *control.Service

	adapter atomic.Pointer[adapter.Adapter]
	// unopened is that of sharedErrors.
	unopened sync.Map
	// first is the factory that adapter was built with; nil before.
	first atomic.Pointer[components.Factory]
	// config is the adapter file as it was reloaded last, nil before.
	config   atomic.Pointer[spec.Config]
	identity *identity

	// missing are warnings from when the adapter file was read: folders and servers that its components had not found. nil for none.
	missing atomic.Pointer[[]string]

	// changing is locked while an adapter is built or reloaded. It guards workload, the last one that was built.
	changing sync.Mutex
	workload *workload
	// unbuiltSince has the workflows that publishUnbuilt has reported; guarded by changing.
	unbuiltSince map[string]time.Time
	// rechecks takes the requests of recheckBuilds to watchUnbuilt, which closes each when it is done.
	rechecks chan chan struct{}

	mu     sync.Mutex
	failed *failedstore.Store // guarded by mu; nil before the first adapter

	// reconciler is that of failed, and is set with it.
	reconciler atomic.Pointer[adapter.Reconciler]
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
	if e.failed = store; err == nil {
		log := slog.New(redact.HandlerWithoutValues(e.log.Handler())) // its errors quote ids and metadata
		e.reconciler.Store(&adapter.Reconciler{Store: store, Codec: message.Codec{}, Log: log, Replica: replica{e}, AuditEdit: e.auditEdit})
		store.RepairFrom(e.mirroredCopy, log)
	}
	return store, err
}

// Watches implements control.Engine.
func (e *engine) Watches() *watch.Hub { return e.watches }

// buildAdapter builds the adapter for one term, with new components.
func (e *engine) buildAdapter(weaver *profiler.Weaver) (*workload, error) {
	e.changing.Lock()
	defer e.changing.Unlock()
	store, err := e.FailedStore()
	if err != nil {
		return nil, err
	}
	options := adapter.Options{Cluster: e.identity.cluster, Failed: store, Reconciler: e.reconciler.Load(), Edited: e.recordEdit, WithCredentials: e.withCredentials}
	options.NewerVersion = e.newerVersion
	w, err := e.build(e.Config(), e.jobs, weaver, options)
	if err != nil && e.leaveOutUnbuilt(context.Background()) {
		w, err = e.build(e.Config(), e.jobs, weaver, options)
	}
	if err != nil {
		return nil, err
	}
	e.setup.releases.noteBuilt(e.log)
	w.beforeStart = e.beginTerm
	e.first.Store(w.factory)
	e.assembly.surveySources(e.Config(), w.factory) // those of the check cannot report to health
	e.workload = w
	e.adapter.Store(w.Adapter)
	return w, nil
}

// build makes an adapter and its factory. It adds the options that all adapters of the node share.
func (e *engine) build(cfg *spec.Config, jobs supervisor.Launcher, weaver *profiler.Weaver, options adapter.Options) (*workload, error) {
	// Nothing that was built for an earlier term is kept, because it has the secrets of all files of that term.
	factory, err := e.assembly.factoryKnowing(knowledge{findings: e.assembly.findings().Verdicts()}, cfg, e.log, jobs, nil)
	if err != nil {
		return nil, err
	}
	var guarded ports.Factory = factory
	if !options.AllNodes {
		guarded = e.host().Guard(factory)
	}
	options.Memory, options.MaxMirrored, options.Recorder = e.assembly.budget, e.setup.maxMirrored(), e.recorder()
	options.DurableMirror, options.LimitedMirror = e.setup.mirrorsDurably(), e.setup.cfg.NATSMirror
	options.Independent = true
	options.Watches, options.Raised = e.watches, e.setup.past.Raised
	options.Recent = e.hadMessagesLately
	options.WaitingLimit = keyorder.LimitOf(e.setup.cfg.Memory.Waiting)
	options.RestartDrain = e.setup.cfg.StopTimeout
	if weaver != nil {
		options.Tracer = weaver.TracerPoint(e.setup.cluster())
	}
	a, err := adapter.New(cfg, e.withSharedErrors(cfg, guarded), weaver, e.log, options)
	if err != nil {
		return nil, errors.Join(err, factory.Close(context.Background()))
	}
	factory.ExpectPaths()
	return &workload{Adapter: a, factory: factory}, nil
}

// workload is an adapter with the factory that its components live on.
type workload struct {
	*adapter.Adapter
	// beforeStart is set for the workload of a term.
	beforeStart func(context.Context, *ports.Run) error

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
