package host

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/role/gate"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// HookConfig configures the hook that runs at each change of role.
type HookConfig struct {
	// Run runs the hook; see CommandHook. ctx ends at the timeout.
	Run     func(ctx context.Context, event HookEvent) error
	Timeout time.Duration
	// Reconcile is for a hook that only sets the current role somewhere else, where it may be lost or overwritten. The hook then runs again at this
	// interval, and a new role cancels the runs of earlier ones. 0 runs the hook once for each change.
	Reconcile time.Duration
}

// HookEvent is a change of role as a hook sees it.
type HookEvent struct {
	// Number counts up from 1, which is the state at the start.
	Number uint64
	Role   HookRole
	// Term is this node's term, if it is master.
	Term contract.Term
	// Master is the id of the node that leads; empty if that is not known.
	Master, Reason string
	// Confirmed is set if this node stays master after a second master has stepped down. A hook that moves an address must announce it
	// again.
	Confirmed bool
}

// HookRole is a role as a hook sees it.
type HookRole string

// The roles passed to hooks. A starting node counts as a standby.
const (
	HookMaster  HookRole = "master"
	HookStandby HookRole = "standby"
	// HookStopped means that the node is shutting down.
	HookStopped HookRole = "stopped"
)

func (e HookEvent) same(other HookEvent) bool {
	return e.Role == other.Role && e.Term == other.Term && e.Master == other.Master
}

// maxHookQueue limits the events queued for a slow hook. On overflow the oldest is dropped, because the newest matters most.
const maxHookQueue = 64

// hooks runs the role hook for each change of role, one at a time and in order. Only the node's shutdown waits for it.
type hooks struct {
	cfg    HookConfig
	log    *slog.Logger
	wakeUp chan struct{}

	mu    sync.Mutex
	queue []HookEvent // guarded by mu
	last  HookEvent   // guarded by mu; what was queued last
	ended bool        // guarded by mu
	// supersede cancels the current run of a reconciling hook; nil before the first. Guarded by mu.
	supersede context.CancelCauseFunc
}

func newHooks(cfg *HookConfig, log *slog.Logger) *hooks {
	if cfg == nil {
		return nil
	}
	return &hooks{cfg: *cfg, log: log, wakeUp: make(chan struct{}, 1)}
}

// become queues an event, unless it has the same role, term and master as the previous one.
func (h *hooks) become(e HookEvent) {
	if h == nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.becomeLocked(e)
}

func (h *hooks) becomeLocked(e HookEvent) {
	if h.last.Number == 0 || !h.last.same(e) {
		h.queueLocked(e)
	}
}

func (h *hooks) queueLocked(e HookEvent) {
	if h.ended {
		return
	}
	e.Number = h.last.Number + 1
	h.last = e
	if h.supersede != nil {
		h.supersede(errSuperseded)
		h.queue = nil
	}
	if len(h.queue) >= maxHookQueue {
		h.log.Warn("a role hook was left out, because the ones before it take too long", "event", h.queue[0].Number)
		h.queue = h.queue[1:]
	}
	h.queue = append(h.queue, e)
	wake(h.wakeUp)
}

// follow queues an event if this node is a standby and the master has changed.
func (h *hooks) follow(master, reason string) {
	if h == nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.last.Role == HookStandby && h.last.Master != master {
		h.becomeLocked(HookEvent{Role: HookStandby, Master: master, Reason: reason})
	}
}

// confirm repeats the latest event with Confirmed set, if that event made this node master in term.
func (h *hooks) confirm(term contract.Term) {
	if h == nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if e := h.last; e.Role == HookMaster && e.Term == term {
		e.Confirmed, e.Reason = true, "another master has stood down"
		h.queueLocked(e)
	}
}

// end queues the final event and discards all waiting ones, so that they do not delay the shutdown.
func (h *hooks) end(reason string) {
	if h == nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.queue = nil
	h.becomeLocked(HookEvent{Role: HookStopped, Reason: reason})
	h.ended = true
	wake(h.wakeUp)
}

// run processes the queue until the final event has run.
func (h *hooks) run(ctx context.Context) {
	if h.cfg.Reconcile > 0 {
		h.reconcile(ctx)
		return
	}
	for {
		next, ok, ended := h.next()
		switch {
		case ok:
			h.exec(ctx, next)
		case ended:
			return
		default:
			<-h.wakeUp
		}
	}
}

func (h *hooks) next() (event HookEvent, ok, ended bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.queue) == 0 {
		return HookEvent{}, false, h.ended
	}
	event = h.queue[0]
	h.queue = h.queue[1:]
	return event, true, false
}

func (h *hooks) exec(ctx context.Context, e HookEvent) {
	defer func() {
		if r := recover(); r != nil {
			h.log.Error("the role hook panicked", "event", e.Number, "error", r)
		}
	}()
	ctx, cancel := context.WithTimeoutCause(ctx, h.cfg.Timeout, fmt.Errorf("it did not end within %s", h.cfg.Timeout))
	defer cancel()
	began := time.Now()
	if err := h.cfg.Run(ctx, e); err != nil {
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		if !errors.Is(err, errSuperseded) {
			h.log.Warn("the role hook failed; the node continues", "event", e.Number, "hook_role", string(e.Role), "error", err)
		}
		return
	}
	h.log.Debug("the role hook was run", "event", e.Number, "hook_role", string(e.Role), "took", time.Since(began).String())
}

// HookCommand returns the command line and the environment of a hook. Role, term and master are its last arguments.
func HookCommand(words []string, node, cluster string, e HookEvent) (command, env []string) {
	term := ""
	if !e.Term.IsZero() {
		term = e.Term.String()
	}
	return append(words[:len(words):len(words)], string(e.Role), term, e.Master), []string{
		"UNDERSTUDY_ROLE=" + string(e.Role), "UNDERSTUDY_TERM=" + term, "UNDERSTUDY_MASTER=" + e.Master,
		"UNDERSTUDY_NODE_ID=" + node, "UNDERSTUDY_CLUSTER=" + cluster,
		"UNDERSTUDY_CONFIRMED=" + strconv.FormatBool(e.Confirmed),
		"UNDERSTUDY_EVENT=" + strconv.FormatUint(e.Number, 10), "UNDERSTUDY_REASON=" + e.Reason,
	}
}

// RepeatHook runs the latest role hook again, because another process has run the hook for a role that may not be this node's.
func (n *Node) RepeatHook() {
	if h := n.hooks; h != nil {
		h.mu.Lock()
		defer h.mu.Unlock()
		if h.last.Number > 0 {
			h.queueLocked(h.last)
		}
	}
}

// CommandHook runs a program as HookCommand describes. Its output goes to the log. When ctx ends its process group is killed.
func CommandHook(words []string, node, cluster string, log *slog.Logger) func(ctx context.Context, event HookEvent) error {
	return func(ctx context.Context, e HookEvent) error {
		command, env := HookCommand(words, node, cluster, e)
		err := program{words: command, env: env, line: func(text string) { log.Info("hook: "+text, "event", e.Number) }}.run(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", words[0], err)
		}
		return nil
	}
}

// start starts the hook runner. end queues the HookStopped event and waits for the runner.
func (h *hooks) start(ctx context.Context) (end func()) {
	if h == nil {
		return func() {}
	}
	h.become(HookEvent{Role: HookStandby, Reason: "this node has started"})
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { h.run(ctx) })
	return func() {
		h.end("this node is stopping")
		// The hook that is running may use its whole timeout, and so may the last hook.
		patience := time.AfterFunc(2*h.cfg.Timeout, cancel)
		running.Wait()
		patience.Stop()
		cancel()
	}
}

// showTo queues the role hooks of one term: master while the gate is open, standby as soon as it closes. A lapsed lease may be renewed
// in the same term, but after the detection time another node may be master.
func (m *masterTerm) showTo(h *hooks) {
	if h == nil {
		return
	}
	role, _ := m.election.role()
	master := HookEvent{Role: HookMaster, Term: m.term, Master: m.opt.NodeID, Reason: role.Reason}
	h.become(master)
	pass, ok := m.pass.(*gate.Pass)
	if !ok {
		return // nothing shuts the gate of a lone node
	}
	m.showing.Go(func() {
		pass.Follow(func(cause error) { h.standBy(m.election, cause.Error()) }, func() {
			master.Reason = "the lease came back"
			h.become(master)
		})
	})
}

func (h *hooks) standBy(election *election, reason string) {
	e := HookEvent{Role: HookStandby, Reason: reason}
	if role, _ := election.role(); role.Role != contract.RoleMaster {
		e.Master = role.MasterID
	}
	h.become(e)
}

// followMaster passes changes of the master to the hooks. While this node is master, it confirms the role whenever a second master has
// stepped down.
func (h *hooks) followMaster(ctx context.Context, e *election) {
	var term contract.Term
	won := uint64(0)
	for {
		role, changed := e.role()
		if role.Term != term {
			term, won = role.Term, 0
		}
		if role.ConflictsWon > won {
			won = role.ConflictsWon
			h.confirm(term)
		}
		if role.Role != contract.RoleMaster && role.MasterID != "" {
			h.follow(role.MasterID, role.Reason)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// errSuperseded cancels the run of a hook whose role is no longer the current one.
var errSuperseded = errors.New("the role has changed")

// reconcile runs the hook for the latest event: at once when there is a new one, and otherwise HookConfig.Reconcile after the last run began. It
// returns after the run for the end of the node.
func (h *hooks) reconcile(ctx context.Context) {
	for {
		running, cancel := context.WithCancelCause(ctx)
		h.mu.Lock()
		select {
		case <-h.wakeUp: // The signal is for the event that is read below.
		default:
		}
		event, ended := h.last, h.ended
		h.queue, h.supersede = nil, cancel
		h.mu.Unlock()

		again := time.After(h.cfg.Reconcile)
		h.exec(running, event)
		cancel(nil)
		if ended {
			return
		}
		select {
		case <-again:
		case <-h.wakeUp:
		}
	}
}
