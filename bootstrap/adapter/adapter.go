// Package adapter runs the workflows of an adapter file: it builds their components, takes them through their life cycle, reloads them,
// and answers the calls of operators. README.md explains how it and the packages below it make up the message engine.
package adapter

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/adapter/inflight"
	"github.com/understudy-ha/understudy/bootstrap/adapter/keyorder"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/queues"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/adapter/watch"
	"github.com/understudy-ha/understudy/bootstrap/adapter/worker"
	"github.com/understudy-ha/understudy/profiler"
)

// Options are the limits that the adapter file does not set. The zero value means the defaults.
type Options struct {
	// Tracer has none unless an agent exports spans.
	Tracer *profiler.Point[*profiler.Tracer]
	// AllNodes makes the adapter that each node runs regardless of its role; see allnodes.go.
	AllNodes bool
	// Independent lets a workflow fail to start without the others.
	Independent bool
	// Recent reports whether a workflow has had messages lately, on any node. It may be nil.
	Recent func(workflow string) bool
	// Cluster returns what distinguishes the keys of this cluster from those of others, when a term begins. It may be nil.
	Cluster func() Cluster
	// Raised reports whether the upgrade from release 0.8.0 has changed the behaviour of the cluster; see record.IsOld. It may be nil.
	Raised func() bool
	// RedeliveryWait is how long messages in flight wait for a source that cannot report when it has delivered its backlog; 0
	// means 30 s.
	RedeliveryWait time.Duration
	// DurableMirror is set if the mirror survives a restart of this node.
	DurableMirror bool
	// RestartDrain is how long a workflow that is restarted may take to finish what is under way; 0 means 30 s.
	RestartDrain time.Duration
	// Failed is this node's store of failed messages; nil: on-error: store is a fault, and nothing is kept.
	Failed ports.FailedStore
	// Reconciler is that of Failed; nil if the node has no copy of the mirror to ask.
	Reconciler *Reconciler
	// HandOver replaces Failed with AllNodes. It passes a message to Adopt on the master.
	HandOver func(context.Context, ports.Failed) error
	// Edited is called when the files of a message in Failed are found to be edited, also for an edit that was found in an earlier term.
	// It may be nil, and must not block.
	Edited func(messageID, term string, at time.Time)
	// WithCredentials adds the credentials of its sender to the payload of a message in Failed, if they are still known. It may be nil.
	WithCredentials func(ctx context.Context, messageID string, payload []byte) []byte
	// NewerVersion returns the id of a delivered message that is a later version of the same row or item, or "". It may be nil.
	NewerVersion func(ctx context.Context, messageID string) string
	// Grace is how long, after the deadline of Stop or Close, components may take to give up what was
	// cancelled and to close; 0 means 5 s.
	Grace time.Duration
	// Recorder keeps the history of messages; nil means that there is none.
	Recorder ports.Recorder
	// Watches gets what enters and leaves the steps of watched workflows. It may be nil.
	Watches *watch.Hub
	// Memory is the memory budget of the node; nil means no limit.
	Memory *budget.Budget
	// MaxMirrored is the size of the largest payload that the mirror takes; 0 if that is not known.
	MaxMirrored int64
	// LimitedMirror is set if the mirror may have a limit for all messages together.
	LimitedMirror bool
	// WaitingLimit bounds the messages of a workflow with order-by that wait for their turn; zero means keyorder.DefaultLimit.
	WaitingLimit keyorder.Limit
}

func (o Options) withDefaults() Options {
	if o.RedeliveryWait <= 0 {
		o.RedeliveryWait = 30 * time.Second
	}
	if o.RestartDrain <= 0 {
		o.RestartDrain = 30 * time.Second
	}
	if o.WaitingLimit == (keyorder.Limit{}) {
		o.WaitingLimit = keyorder.DefaultLimit()
	}
	if o.Grace <= 0 {
		o.Grace = 5 * time.Second
	}
	return o
}

// Adapter runs the workflows of one adapter file for one term: New, Init, Start, Stop, Close. It cannot be started twice, because closed
// components cannot be opened again: the next term builds another Adapter.
//
// Init, Start, Stop and Close wait for each other; end Start's context to interrupt it. Status and Done may be called at any time.
//
// The Adapter calls the lifecycle hooks of all components, and its own for init, stop and close. Its own START hook is the gate: the
// host calls that before Start and after it. A veto, an error of Before, prevents an init or a start. It does not prevent a stop or a
// close: no hook can keep a node at work that no longer leads.
type Adapter struct {
	id      string
	cfg     *spec.Config // changes under both lifecycle and mu
	codec   ports.Codec
	options Options
	log     *slog.Logger
	root    *node
	done    chan struct{}
	failed  chan error
	builder *builder     // guarded by lifecycle
	weaver  ports.Weaver // nil without

	// directory changes only under lifecycle.
	directory
	// onError is the adapter's own on-error, if it has one. Guarded by lifecycle.
	onError []*errorHandler
	// queuePlan is that of cfg. Guarded by lifecycle.
	queuePlan queues.Plan

	// lifecycle guards run and stuck. locking.go describes it, and reserved.
	lifecycle
	reserved reservations
	run      *run
	// stuck is why components cannot be closed: work is still under way in them.
	stuck error
	// startFailed says that only Close is left.
	startFailed bool

	// table has the messages in flight.
	table inflight.Table

	// current is the run, for methods that may be called without the lifecycle lock; nil when nothing runs.
	current atomic.Pointer[run]
	// draining takes the place of current while Stop finishes what is under way. That run may be read, but not changed.
	draining atomic.Pointer[run]
}

// Init prepares a start. Nothing is opened.
func (a *Adapter) Init(ctx context.Context) error {
	defer a.lockAll()()
	if s := a.root.State(); s != StateClosed || a.root.disposed {
		return fmt.Errorf("initialise adapter %s: it is %s", a.id, s)
	}
	return a.root.init(ctx)
}

// Start decides about the messages in flight, opens producers, then consumers, and lets the workflows run. It
// needs an initialised adapter and an open gate; a gate that shuts ends it. After an error nothing has been received, and
// only Close is left. opening.go describes when the failure of one workflow is an error.
func (a *Adapter) Start(ctx context.Context, with ports.Run) error {
	defer a.lockAll()()
	if s := a.root.State(); s != StateInitialised {
		return fmt.Errorf("start adapter %s: it is %s, want initialised", a.id, s)
	}
	if with.Gate == nil || with.Mirror == nil {
		return fmt.Errorf("start adapter %s: a gate and a mirror are needed", a.id)
	}
	r := newRun(a, with)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	//nolint:contextcheck // the opening hangs on two contexts: the caller's, and the gate's
	defer context.AfterFunc(r.Work, func() { cancel(ports.ErrGateShut) })()

	a.builder.factory.UseMemory(r.memory)
	for _, u := range a.units() {
		if r.stopMemos.stopped[u.cfg.ID] || slices.Contains(with.Stopped, u.cfg.ID) {
			u.state.Store(uint32(StateStopped))
			a.logUnclosed(u.stop(ctx, r))
			u.workflow.Log.Warn("the workflow stays stopped, as an operator has asked for when another node led")
			continue
		}
		if !u.isPlaceholder() {
			u.loop.Store(worker.NewLoop(r.Term, u.workflow.Workflow))
		}
	}
	err := r.takeOver(ctx, with.InFlight)
	if err == nil {
		err = a.root.start(r.consumerContext(ctx), func(ctx context.Context) error { return r.abortIf(r.startAll(ctx)) })
	}
	if err != nil {
		if !errors.Is(err, ports.ErrGateShut) {
			err = errors.Join(with.Gate.Check(), err)
		}
		a.startFailed = true
		close(r.started)
		return fmt.Errorf("start adapter %s: %w", a.id, r.abortIf(err))
	}
	return nil
}

// Stop stops receiving, in all workflows at once, and finishes what is under way. When ctx ends, or the gate shuts, the rest is cancelled:
// such messages stay in the mirror and their sources get ErrStopping or ErrGateShut. Then everything that was started is stopped in reverse
// order. An error means that work is still under way, because a component has not given up within Options.Grace: the process has to end. A
// component that only fails to close, for example because its server is down, is logged. Stop is safe without Start, and twice.
func (a *Adapter) Stop(ctx context.Context) error {
	a.interrupt()
	defer a.lockAll()()
	return a.stopLocked(ctx)
}

// interrupt cancels the operations that are under way while the adapter runs, such as the restart of a workflow.
func (a *Adapter) interrupt() {
	if r := a.current.Load(); r != nil {
		r.StopReceiving()
	}
}

func (a *Adapter) stopLocked(ctx context.Context) error {
	if a.stuck != nil {
		return a.stuck
	}
	if a.run != nil {
		a.draining.Store(a.run)
		defer a.draining.Store(nil)
		a.current.Store(nil)
		if err := a.run.drain(ctx); err != nil {
			a.stuck = fmt.Errorf("stop adapter %s: %w", a.id, err)
			return a.stuck
		}
		for _, u := range a.units() {
			u.withdraw()
		}
		a.run = nil
	}
	if a.root.State() != StateStarted {
		return nil
	}
	a.root.disposeAll(ctx, profiler.KindConsumer)
	a.root.disposeAll(ctx, profiler.KindProducer)
	a.logUnclosed(a.root.stop(ctx))
	return nil
}

// logUnclosed logs the error of components that did not close properly. No work is under way in them any more.
func (a *Adapter) logUnclosed(err error) {
	if err != nil {
		a.log.Warn("a component did not close properly; its work has stopped, and the shutdown continues", "error", err)
	}
}

// Close stops the adapter if it is running, and closes all components. Its error is that of Stop. It is safe in every state, and twice.
// It does not close the Factory, which belongs to the caller of New.
func (a *Adapter) Close(ctx context.Context) error {
	a.interrupt()
	defer a.lockAll()()
	if err := a.stopLocked(ctx); err != nil {
		return err
	}
	a.logUnclosed(a.root.close(ctx))
	return nil
}

// Done is closed when every consumer has come to the end of its input and all of its messages are finished. It stays open if the
// adapter was stopped before.
func (a *Adapter) Done() <-chan struct{} { return a.done }

// ID is the adapter's id.
func (a *Adapter) ID() string { return a.id }

// Joinpoint returns the adapter's own joinpoint, for the hook that the host calls around Start.
func (a *Adapter) Joinpoint(t profiler.Transition) profiler.Joinpoint {
	at := a.root.at
	at.Transition = t
	return at
}
