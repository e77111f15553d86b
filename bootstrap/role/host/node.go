// Package host runs the lifecycle of a node. It builds the workload, waits until the election promotes the node, seals the mirror, starts
// the workload, and drains it when the node is demoted or shut down. It opens and closes the gate (package gate) as the election decides.
package host

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cenkalti/backoff/v5"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/role/gate"
	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/profiler"
)

// Workload is what runs on the master: an adapter.
type Workload interface {
	// Init prepares everything that can be prepared while standing by.
	Init(ctx context.Context) error
	// Start begins to work. ctx bounds the start only.
	Start(ctx context.Context, run ports.Run) error
	// Stop drains the work in progress until ctx ends, and then aborts the rest. No work is in progress when it returns.
	Stop(ctx context.Context) error
	Close(ctx context.Context) error
	Status() adapter.Status
}

// Options configures a Node.
type Options struct {
	NodeID, Cluster string
	Part            Part
	// Workload is what the node runs as master. A Witness ignores it.
	Workload WorkloadOptions
	// Election is how the cluster chooses its master. A node that is Alone ignores it.
	Election ElectionOptions
	// Mirror is set if the node has a mirror plugin. MirrorPlugin is its name; empty means cachesync. A node that is Alone or a Witness has
	// none.
	Mirror       bool
	MirrorPlugin string
	// Check is the node's health check; nil for none.
	Check *CheckConfig
	// Hook runs asynchronously at each change of role; nil for none.
	Hook *HookConfig
	// Changed receives the report of each change of role, one at a time, and may block. If it is nil, reports are only logged.
	Changed func(Change)
	// Answer answers the questions of other nodes, see MirrorLink.Ask; nil: they are not answered.
	Answer contract.Answer
	// History is what the mirror has had before this start.
	History History
	Log     *slog.Logger
	Clock   gate.Clock
	Now     func() time.Time
}

// Part is the part that a node takes in its cluster.
type Part int

// The parts.
const (
	// Alone is a node without an election: it starts its workload at once.
	Alone Part = iota
	// Candidate is a node that starts its workload when the election has promoted it.
	Candidate
	// Witness is a node that votes and never leads.
	Witness
)

// WorkloadOptions describe the workload.
type WorkloadOptions struct {
	// ID names it at joinpoints and in the log.
	ID string
	// Build returns a new, uninitialised workload. It is called for each term. It is nil on a worker, which is Alone and never master.
	Build func() (Workload, error)
	// Outlives is set if the workload keeps running for a while after this process is killed. The workload of the node's previous process
	// has exited once Init first succeeds; until then the node reports that work may be in progress.
	Outlives bool
	// Hook is the agents' hook around the start of the workload; nil for none. The workload calls the hooks of all other transitions.
	Hook profiler.Hook
	// StopTimeout limits the drain of a clean stop.
	StopTimeout time.Duration
}

// ElectionOptions describe the election.
type ElectionOptions struct {
	// Hook is the failover plugin's lifecycle hook, which is called only after a promotion; nil for none.
	Hook profiler.Hook
	// Preempt is set if a node of higher priority takes the role from a healthy master.
	Preempt bool
	// Delay is the heartbeat interval. Patience is the detection time: how long a master may be silent before it is considered down.
	Delay, Patience time.Duration
	// Beat is the interval at which the other nodes show that they are alive; 0 means Delay.
	Beat time.Duration
	// Unnamed is set if the election and the mirror use different node ids, so that a peer of the election cannot be looked up in the
	// mirror.
	Unnamed bool
	// Leased is set if the role is a lease on external servers, through which the nodes also see each other.
	Leased bool
	// Unclean: the election may promote a node whose mirror is not in sync.
	Unclean bool
	// Liveness is where the liveness socket listens; nil for none.
	Liveness *LivenessConfig
	// Kill kills a hung failover plugin, so that it is restarted; nil if that is not possible.
	Kill func(why string)
}

// sealTimeout limits the takeover of the mirror.
const sealTimeout = 30 * time.Second

// loggedError marks a failure that has already been logged.
type loggedError struct{ error }

func (e loggedError) Unwrap() error { return e.error }

// errNotStopped means that the workload could not be stopped.
var errNotStopped = errors.New("the work could not be stopped; this process ends, so that it does")

// shutdownTimeout limits calls to the plugins and the closing of the workload at the end of a term.
const shutdownTimeout = 5 * time.Second

// survivalTimeout limits the commit that records the clean end of a term. It is short because the next master is waiting.
const survivalTimeout = 250 * time.Millisecond

// mostSurvivals is how many cleanly ended terms are recorded. It equals the number of ended terms that the mirror keeps.
const mostSurvivals = 256

// Node is one running bootstrap.
type Node struct {
	opt      Options
	log      *slog.Logger
	gate     *gate.Gate
	gateLog  *gate.EventLog
	election *election
	mirror   *MirrorLink
	hooks    *hooks // nil if there are none
	// orders carries the handovers that an operator has requested. unfit is signalled when the health check fails; capacity 1.
	orders chan departure
	unfit  chan struct{}
	// reloaded is signalled when the adapter file has been reloaded; capacity 1.
	reloaded chan struct{}
	// changes are reports on their way to Options.Changed.
	changes chan Change
	// serving is the term whose workload is running; nil while none is, or while it drains.
	serving atomic.Pointer[masterState]
	// running tracks the node's goroutines, which exit when life is cancelled.
	running sync.WaitGroup
	life    context.Context

	mu       sync.Mutex
	watched  *liveness     // guarded by mu; the liveness socket, nil if there is none
	phase    Phase         // guarded by mu
	moved    chan struct{} // guarded by mu; closed when phase changes
	workload Workload      // guarded by mu; nil between two workloads
	fault    string        // guarded by mu; the last reason why the workload could not run
}

// Phase is what a node is doing.
type Phase string

// The phases.
const (
	PhaseStarting Phase = "starting"
	PhaseStandby  Phase = "standing by"
	PhasePromoted Phase = "promoted"
	PhaseRunning  Phase = "running"
	PhaseStopping Phase = "stopping"
	PhaseUnable   Phase = "unable to start"
	PhaseWitness  Phase = "voting"
	PhaseWorker   Phase = "working"
)

// A master's host reports to the election reportsPerDelay times per heartbeat interval, and a standby's host once. Periodic reports are at
// least minReportEvery apart.
const (
	reportsPerDelay = 4
	minReportEvery  = 10 * time.Millisecond
	// minPingEvery is the lower limit of both the interval and the timeout of the mirror's ping.
	minPingEvery = 250 * time.Millisecond
)

// maxWaitingReports bounds the takeover reports that wait for a slow disk.
const maxWaitingReports = 32

// New returns a node that is not running yet; see Run.
func New(opt Options) *Node {
	// A little early, so that a heartbeat or presence goes out with the report: one wake-up of the plugin instead of two.
	every := max((opt.Election.Delay-opt.Election.Delay/32)/reportsPerDelay, minReportEvery)
	n := &Node{
		opt: opt, log: opt.Log, phase: PhaseStarting, moved: make(chan struct{}),
		election: newElection(opt.Log, opt.Clock, every),
		hooks:    newHooks(opt.Hook, opt.Log), orders: make(chan departure), unfit: make(chan struct{}, 1), reloaded: make(chan struct{}, 1),
		changes: make(chan Change, maxWaitingReports), gateLog: gate.NewEventLog(opt.Log, opt.Clock, opt.Election.Patience),
	}
	n.election.leased = opt.Election.Leased

	n.gate = gate.New(gate.Config{
		Clock: opt.Clock, MaxGap: max(opt.Election.Delay, minReportEvery), Grace: opt.Election.Patience, Ask: n.election.ask, OnEvent: n.gateLog.Add,
	})
	n.election.gate = n.gate
	n.mirror = &MirrorLink{opt: &n.opt, log: n.log, gate: n.gate, election: n.election, link: newLink[contract.CacheSync]()}
	n.election.health.mirror = mirrorHealth{absent: true}
	if opt.Mirror {
		n.election.health.mirror = mirrorHealth{fault: n.mirror.name() + " is not up"}
	}
	if opt.Check != nil && !opt.Check.OnlyMaster {
		n.election.health.checkFault = "its check has not been answered yet"
	}
	n.election.health.idle = !opt.Workload.Outlives
	return n
}

// FailoverUp is called when the failover plugin is running.
func (n *Node) FailoverUp(plugin contract.Failover) { n.election.link.set(plugin) }

// FailoverDown is called when the failover plugin has died. If this node is master, its term ends.
func (n *Node) FailoverDown(err error) { n.election.down(err) }

// Reloaded is called after a new adapter file has taken effect. The digest is reported to the other nodes, and a workload that failed to
// start with the old file is retried immediately.
func (n *Node) Reloaded(digest string) {
	n.election.set(func(h *health) {
		h.digest = digest
		h.setbacks.forgive()
	})
	select {
	case n.reloaded <- struct{}{}:
	default: // already signalled
	}
}

// Run runs the node until ctx ends, then stops it cleanly and waits for its goroutines. It must be called only once.
func (n *Node) Run(ctx context.Context) (ended error) {
	background, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	n.life = background
	var reports sync.WaitGroup
	defer func() {
		cancel(errors.New("this node has ended"))
		n.running.Wait()
		close(n.changes)
		reports.Wait()
	}()
	if n.opt.Changed != nil {
		reports.Go(n.keepReports)
	}
	defer n.startHooks(background)()
	if n.opt.Part != Alone {
		watched, err := n.openLiveness(ctx)
		if err != nil {
			return err
		}
		n.holdLiveness(watched)
		defer func() {
			// If the workload could not be stopped, the liveness socket must stay open until the process exits.
			if watched != nil && !errors.Is(ended, errNotStopped) {
				ended = errors.Join(ended, watched.close())
			}
		}()
		n.running.Go(func() { n.gate.Watch(background) })
		n.running.Go(func() { n.gateLog.Run(background) })
		n.running.Go(func() { n.election.run(background) })
		n.running.Go(func() { n.watchElection(background) })
		n.running.Go(func() { n.followMaster(background) })
		n.running.Go(func() { n.logLeader(background) })
	}
	if n.opt.Part == Witness {
		return n.witness(ctx)
	}
	if n.opt.Workload.Build == nil {
		n.setPhase(PhaseWorker, "")
		<-ctx.Done()
		return nil
	}
	if n.opt.Mirror {
		n.running.Go(func() { n.mirror.watch(background) })
	}
	if n.opt.Check != nil && n.opt.Part != Alone {
		n.running.Go(func() { n.checker(*n.opt.Check).run(background) })
	}
	return n.live(ctx)
}

// witness takes part in the election until ctx ends.
func (n *Node) witness(ctx context.Context) error {
	n.doNotStand("it is a witness: it votes, and never leads")
	n.setPhase(PhaseWitness, "")
	<-ctx.Done()
	return nil
}

// working reports whether the workload runs, and returns a channel that is closed when the phase changes.
func (n *Node) working() (bool, <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.phase == PhaseRunning, n.moved
}

// live calls master once per term, with exponential backoff after failures.
func (n *Node) live(ctx context.Context) error {
	retry := backoff.NewExponentialBackOff()
	retry.InitialInterval = max(n.opt.Election.Delay, 100*time.Millisecond)
	retry.MaxInterval = time.Minute
	for {
		began := n.opt.Clock()
		err := n.master(ctx, retry.Reset)
		if ctx.Err() != nil || errors.Is(err, errNotStopped) {
			return err
		}
		if err == nil {
			continue
		}
		if n.opt.Part == Alone {
			return err
		}
		if n.opt.Clock()-began >= retry.MaxInterval {
			retry.Reset() // The last attempt lasted long, so the failures are not consecutive.
		}
		wait := retry.NextBackOff()
		n.setPhase(PhaseUnable, err.Error())
		if _, logged := errors.AsType[loggedError](err); logged {
			n.log.Info("this node stands for election again", "in", wait.String())
		} else {
			n.log.Error("this node cannot run its workload and does not stand for election", "error", err, "again_in", wait.String())
		}
		select {
		case <-time.After(wait):
		case <-n.reloaded:
			retry.Reset()
		case <-ctx.Done():
			return nil
		}
	}
}

// master builds the workload, waits for a promotion, works until the term ends, and cleans up. healthy is called once the workload has
// started. The error is why the workload could not run; a demotion is not an error.
func (n *Node) master(ctx context.Context, healthy func()) (err error) {
	w, err := n.prepare(ctx)
	if err != nil {
		n.doNotStand(err.Error())
		if ctx.Err() != nil {
			n.log.Debug("stopped while the adapter was prepared", "error", err)
			return nil
		}
		return err
	}
	defer func() {
		n.election.set(func(h *health) {
			if h.canLead {
				h.canLead, h.reason = false, "the adapter is being rebuilt"
			}
		})
		n.discard(ctx, w)
	}()
	n.election.set(func(h *health) { h.idle = true })
	if err := n.awaitStart(ctx); err != nil {
		if ctx.Err() != nil {
			n.withdraw(ctx)
			return nil
		}
		n.doNotStand(err.Error())
		return fmt.Errorf("start of the adapter: %w", err)
	}
	gate, term, err := n.open(ctx)
	if err != nil {
		if ctx.Err() != nil {
			n.withdraw(ctx)
		}
		n.afterStart(ctx, err, n.opt.Workload.Hook, n.opt.Election.Hook)
		n.log.Debug("not promoted after all", "reason", err)
		return nil
	}
	m := &masterState{workload: w, gate: gate, term: term, tally: newTally(ports.NoMirror{}, nil), released: make(chan struct{})}
	n.showMaster(m) //nolint:contextcheck // the hooks follow the gate, which is closed before the term ends
	leaving, failure := n.work(gate.Context(), ctx, m, healthy)
	return errors.Join(failure, n.standDown(ctx, m, leaving))
}

// doNotStand makes this node ineligible for promotion until awaitStart makes it a candidate again.
func (n *Node) doNotStand(reason string) {
	n.election.set(func(h *health) { h.canLead, h.reason = false, reason })
}

// prepare builds and initialises the workload.
func (n *Node) prepare(ctx context.Context) (Workload, error) {
	w, err := n.opt.Workload.Build()
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	n.workload = w
	n.mu.Unlock()
	if err := w.Init(ctx); err != nil {
		n.discard(ctx, w)
		return nil, err
	}
	return w, nil
}

// open opens the gate, and returns it as the adapter sees it.
func (n *Node) open(ctx context.Context) (ports.Gate, contract.Term, error) {
	if n.opt.Part == Alone {
		if ctx.Err() != nil { // The node began to shut down during an agent's hook.
			return nil, contract.Term{}, context.Cause(ctx)
		}
		// Without an election the gate outlives ctx, so that a clean stop can drain.
		return gate.AlwaysOpen(context.WithoutCancel(ctx)), contract.Term{}, nil
	}
	pass, err := n.election.open(ctx)
	if err != nil {
		return nil, contract.Term{}, err
	}
	return pass, pass.TermHeld(), nil
}

// withdraw ends the candidacy of a node that is shutting down. If the node was just promoted it resigns, so that the others need not wait
// for the detection time.
func (n *Node) withdraw(ctx context.Context) {
	n.setPhase(PhaseStopping, "")
	n.doNotStand("stopping")
	role, _ := n.election.role()
	if role.Role != contract.RoleMaster {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	if err := n.election.resign(ctx, role.Term, ""); err != nil {
		n.log.Warn("the resignation could not be sent; the other nodes take over after the detection time", "error", err)
	}
}

// discard closes a stopped workload. An error is only logged: it must not keep the node from standing by or from exiting.
func (n *Node) discard(ctx context.Context, w Workload) {
	n.mu.Lock()
	n.workload = nil
	n.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	if err := w.Close(ctx); err != nil {
		n.log.Warn("the adapter did not close properly", "error", err)
	}
}

// joinpoint is the start of the adapter, the only change whose hooks the host calls. The workload calls those of the others.
func (n *Node) joinpoint() profiler.Joinpoint {
	return profiler.Joinpoint{
		Kind: profiler.KindAdapter, ID: n.opt.Workload.ID, Path: n.opt.Workload.ID, Transition: profiler.TransitionStart,
	}
}

// awaitStart returns when the adapter may start. It calls the agents' Before hooks, stands for election until this node is promoted, and
// calls the hooks again, because much time may have passed. It fails on a veto or when ctx ends.
func (n *Node) awaitStart(ctx context.Context) error {
	if err := n.beforeStart(ctx, n.opt.Workload.Hook); err != nil {
		return err
	}
	n.setPhase(PhaseStandby, "")
	n.election.set(func(h *health) { h.canLead, h.reason = true, "" })
	if n.opt.Part == Alone {
		return nil
	}
	n.log.Debug("this node stands for election")
	n.running.Go(contract.Warm)
	term, err := n.election.awaitPromotion(ctx)
	if err != nil {
		n.doNotStand("stopping") // First, because the hooks may be slow.
		n.afterStart(ctx, err, n.opt.Workload.Hook)
		return err
	}
	if err := n.beforeStart(promoted(ctx), n.opt.Workload.Hook, n.opt.Election.Hook); err != nil {
		d := departure{reason: "start of the adapter: " + err.Error(), setback: true}
		report := n.promotionReport(term)
		report.Promoted.Failed = d.reason
		n.report(report)
		n.noteEnd(0, d)
		return loggedError{err}
	}
	return nil
}

// beforeStart calls Before on each non-nil hook in order. After a veto it calls After on the hooks that had already agreed.
func (n *Node) beforeStart(ctx context.Context, hooks ...profiler.Hook) error {
	for i, hook := range hooks {
		if hook == nil {
			continue
		}
		if err := hook.Before(ctx, n.joinpoint()); err != nil {
			n.afterStart(ctx, err, hooks[:i]...)
			return err
		}
	}
	return nil
}

// afterStart passes the result of the start to each non-nil hook, even if ctx has ended.
func (n *Node) afterStart(ctx context.Context, failure error, hooks ...profiler.Hook) {
	if ctx.Err() != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), endHookTimeout)
		defer cancel()
	}
	for _, hook := range hooks {
		if hook != nil {
			hook.After(ctx, n.joinpoint(), failure)
		}
	}
}

func (n *Node) setPhase(p Phase, fault string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.phase != p {
		close(n.moved)
		n.moved = make(chan struct{})
	}
	n.phase, n.fault = p, fault
}
