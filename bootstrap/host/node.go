// Package host is the life of a node: it builds the workload, waits at the gate until the election promotes this
// node, seals the mirror, starts the work, and stops it again in an orderly way when the node is demoted or asked to
// end. It opens and closes the gate (package gate) as the election decides.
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
	"github.com/understudy-ha/understudy/bootstrap/gate"
	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/profiler"
)

// Workload is what runs on the master: an adapter.
type Workload interface {
	// Init prepares everything that can be prepared while standing by.
	Init(ctx context.Context) error
	// Start begins to work. ctx bounds the start only.
	Start(ctx context.Context, run adapter.Run) error
	// Stop ends the work: what is under way is finished until ctx ends, then it is cut off. Nothing is under
	// way when it returns.
	Stop(ctx context.Context) error
	Close(ctx context.Context) error
	Status() adapter.Status
}

// Options is what a Node is made of.
type Options struct {
	NodeID, Cluster string
	Part            Part
	// Workload is what the node runs as master. It counts for nothing in a witness.
	Workload WorkloadOptions
	// Election is how the cluster chooses its master. It counts for nothing in a node that is alone.
	Election ElectionOptions
	// Mirror: the node has a plugin that mirrors messages, MirrorPlugin by name; empty is cachesync. A node that is alone, and a witness, have none.
	Mirror       bool
	MirrorPlugin string
	// Check is the node's own check of its health; nil for none.
	Check *CheckConfig
	// Hook is run at each change of role, beside everything else; nil for none.
	Hook *HookConfig
	// Changed is given the report of each change of role, one at a time; it may take its time. nil: they are only logged.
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
	// Build makes a workload that has not been initialised. It is called for each mastership.
	Build func() (Workload, error)
	// Outlives: the workload goes on for a while when this process is killed. What a former life of the node has left of it has
	// gone when Init has succeeded for the first time; until then this node is not at rest.
	Outlives bool
	// Hook is that of the agents around its start; nil for none. The workload calls the hooks around everything else.
	Hook profiler.Hook
	// StopTimeout is how long a clean stop may take to finish what is under way.
	StopTimeout time.Duration
}

// ElectionOptions describe the election.
type ElectionOptions struct {
	// Hook is that of the failover plugin, which is asked only once the node has been promoted; nil for none.
	Hook profiler.Hook
	// Preempt: the election takes the role from a sound master for a node of higher priority.
	Preempt bool
	// Delay is the cluster's heartbeat; Patience is how long a master may be silent before it counts as gone.
	Delay, Patience time.Duration
	// Beat is how often the other nodes are heard; 0: each Delay.
	Beat time.Duration
	// Unnamed: the election knows the other nodes by other ids than the mirror does, so that the mirror cannot be asked about one of them.
	Unnamed bool
	// Leased: the nodes hear of each other through servers that hold the role.
	Leased bool
	// Unclean: the election may promote a node whose mirror is not in sync.
	Unclean bool
	// Liveness is where the liveness socket listens; nil for none.
	Liveness *LivenessConfig
	// Kill ends the process of a failover plugin that hangs, so that it is started again; nil: it cannot be ended.
	Kill func(why string)
}

// sealTimeout bounds the takeover of the mirror; what the peers did not answer until then they do not have.
const sealTimeout = 30 * time.Second

// loggedError marks a failure that has already been logged.
type loggedError struct{ error }

func (e loggedError) Unwrap() error { return e.error }

// errNotAtRest: work of this node could not be stopped.
var errNotAtRest = errors.New("the work could not be stopped; this process ends, so that it does")

// shutdownTimeout bounds what is said to plugins at the end.
const shutdownTimeout = 5 * time.Second

// survivalTimeout is how long a master that ends tells the mirror that it has survived its messages: the next one waits for that.
const survivalTimeout = 250 * time.Millisecond

// mostSurvivals is how many masters that have ended in good order are remembered: as many as the mirror knows the end of.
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
	// orders are handovers that an operator has asked for; unfit is filled when the check says that this node should
	// not lead, capacity 1.
	orders chan departure
	unfit  chan struct{}
	// reloaded is filled when another adapter file counts; capacity 1.
	reloaded chan struct{}
	// changes are reports on their way to Options.Changed.
	changes chan Change
	// serving is the term whose workload is running; nil while none is, or while it drains.
	serving atomic.Pointer[mastership]
	// running are the goroutines of the node, which end with life.
	running sync.WaitGroup
	life    context.Context

	mu       sync.Mutex
	watched  *liveness     // guarded by mu; the liveness socket, nil if there is none
	phase    Phase         // guarded by mu
	moved    chan struct{} // guarded by mu; closed when phase changes
	workload Workload      // guarded by mu; nil between two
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
)

// A master's host reports to the election so often per heartbeat, a standby's once, but neither more often than minReportEvery.
const (
	reportsPerDelay = 4
	minReportEvery  = 10 * time.Millisecond
	// minPingEvery: a mirror is asked for a sign of life no more often than that, and given as long to answer.
	minPingEvery = 250 * time.Millisecond
)

// maxWaitingReports bounds the takeover reports that wait for a slow disk.
const maxWaitingReports = 32

// New returns a node that has not begun to live.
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
	n.election.health.atRest = !opt.Workload.Outlives
	return n
}

// FailoverUp is called when the failover plugin is there.
func (n *Node) FailoverUp(plugin contract.Failover) { n.election.link.set(plugin) }

// FailoverDown is called when the failover plugin has died: it counts as a lost mastership.
func (n *Node) FailoverDown(err error) { n.election.down(err) }

// Reloaded is called when another adapter file counts here. The other nodes learn its digest, and what could not be started by the old file is
// tried again at once.
func (n *Node) Reloaded(digest string) {
	n.election.set(func(h *health) {
		h.digest = digest
		h.setbacks.forgive()
	})
	select {
	case n.reloaded <- struct{}{}:
	default: // the one before has not been seen yet
	}
}

// Run lives until ctx ends, which is a clean stop, and returns when nothing of the node is under way. It is
// called once.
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
			// Work that could not be stopped ends with the process, and so does the socket that stands for it.
			if watched != nil && !errors.Is(ended, errNotAtRest) {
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

// working reports whether the workload runs, and when that changes.
func (n *Node) working() (bool, <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.phase == PhaseRunning, n.moved
}

// live goes round once for each mastership.
func (n *Node) live(ctx context.Context) error {
	retry := backoff.NewExponentialBackOff()
	retry.InitialInterval = max(n.opt.Election.Delay, 100*time.Millisecond)
	retry.MaxInterval = time.Minute
	for {
		began := n.opt.Clock()
		err := n.master(ctx, retry.Reset)
		if ctx.Err() != nil || errors.Is(err, errNotAtRest) {
			return err
		}
		if err == nil {
			continue
		}
		if n.opt.Part == Alone {
			return err
		}
		if n.opt.Clock()-began >= retry.MaxInterval {
			retry.Reset() // It has stood by for long: this is no failure after another.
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

// master builds the workload, waits for promotion, works until it ends, and cleans up. healthy is called
// once the work has started. The error says why the workload could not be run; a demotion is none.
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
				h.canLead, h.reason = false, "the adapter is being built anew"
			}
		})
		n.discard(ctx, w)
	}()
	n.election.set(func(h *health) { h.atRest = true })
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
	m := &mastership{workload: w, gate: gate, term: term, tally: newTally(noMirror{}, nil), released: make(chan struct{})}
	n.showMaster(m) //nolint:contextcheck // the hooks follow the gate, which is shut before the mastership ends
	leaving, failure := n.work(gate.Context(), ctx, m, healthy)
	return errors.Join(failure, n.standDown(ctx, m, leaving))
}

// doNotStand keeps this node from being promoted until it says otherwise.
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
func (n *Node) open(ctx context.Context) (adapter.Gate, contract.Term, error) {
	if n.opt.Part == Alone {
		if ctx.Err() != nil { // An agent has taken its time, and the node is stopping.
			return nil, contract.Term{}, context.Cause(ctx)
		}
		// The gate of a lone node ends after its work: a clean stop finishes what is under way.
		return gate.AlwaysOpen(context.WithoutCancel(ctx)), contract.Term{}, nil
	}
	pass, err := n.election.open(ctx)
	if err != nil {
		return nil, contract.Term{}, err
	}
	return pass, pass.TermHeld(), nil
}

// withdraw ends a candidacy: a node that is stopping must not be promoted, and if it just was, the others need not
// wait for its silence.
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
		n.log.Warn("the resignation was not said; the others wait for silence", "error", err)
	}
}

// discard closes a workload, whose work is at rest. What does not close properly keeps the node neither from standing by nor from
// ending.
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

// awaitStart returns when the adapter may start: the agents agree, this node stands for election until the failover plugin's session says
// that it is the master, and the agents agree once more, because that may be long after. An error is a veto, or the end of the wait.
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
		n.doNotStand("stopping") // The agents may take their time.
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

// beforeStart asks hooks, which may be nil, in their order. After a veto those that had agreed hear that the start does not come.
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

// afterStart tells hooks, which may be nil, how the start went, at the end of the node, too.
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
