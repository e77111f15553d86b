package host

import (
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/role/fitness"
	"github.com/understudy-ha/understudy/internal/wait"
)

// FitnessConfig configures the comparison of this node with the others.
type FitnessConfig struct {
	// Moves is failover.fitness. Without it the findings are only reported.
	Moves bool
	// Stalled returns the workflows that make no progress, and those of them that have errors.
	Stalled func(now time.Duration) (stalled, failing []string)
	// Report receives the probes that fail, and the move that is advisable but has not been made, or nil.
	Report func([]fitness.Fault, *fitness.Move)
}

// Probe tests something that the work needs.
type Probe struct {
	fitness.Probe
	// Run need not return when ctx ends. It is not called again before it has returned.
	Run func(ctx context.Context) error
}

const (
	// fitnessInterval is the pause between two steps of the judge, and inquiryInterval that while it waits for answers.
	fitnessInterval = time.Second
	inquiryInterval = 200 * time.Millisecond
	// probeSpacing spreads the probes of one step over at most fitnessInterval. Hundreds at once would each take a thread, and stall the work.
	probeSpacing = 2 * time.Millisecond
	// unfitDrain replaces stop.timeout on an unfit master, whose messages wait for something that does not come.
	unfitDrain = 2 * time.Second
)

// Prober runs the probes of a fitness.Judge, and follows its advice. Its methods may be called at any time.
type Prober struct {
	cfg   FitnessConfig
	nodes successors
	calls singleflight.Group
	// wakeUp is signalled by a result; capacity 1.
	wakeUp chan struct{}

	mu     sync.Mutex // guards the rest
	judge  *fitness.Judge
	probes map[string]Probe
}

// SetProbes replaces the probes. Until the first call the role does not move to this node for its fitness.
func (p *Prober) SetProbes(probes []Probe) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.probes = map[string]Probe{}
	var described []fitness.Probe
	for _, probe := range probes {
		p.probes[probe.Name], described = probe, append(described, probe.Probe)
	}
	p.judge.SetProbes(described)
}

// Record takes the result of a probe that has just ended, and was allowed to take timeout.
func (p *Prober) Record(name string, took, timeout time.Duration, err error) {
	now := p.nodes.opt.Clock()
	result := fitness.Result{Began: now - took, Ended: now}
	if err != nil {
		result.Fault = err.Error()
		if network, is := errors.AsType[*net.OpError](err); !is || network.Op != "dial" {
			result.Refused, result.Unanswered = took < timeout, took >= timeout
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.judge.Record(name, result)
	if err != nil || p.probes[name].Server { // routine successes wait for the next step
		wake(p.wakeUp)
	}
}

// probe runs one probe. A call that hangs in the kernel cannot be interrupted, so later runs wait for the same call.
func (p *Prober) probe(ctx context.Context, probe Probe, timeout time.Duration) {
	began := p.nodes.opt.Clock()
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var err error
	select {
	case result := <-p.calls.DoChan(probe.Name, func() (_ any, err error) {
		defer ports.Recover("probe", &err)
		return nil, probe.Run(limited)
	}):
		err = result.Err
	case <-ctx.Done():
	case <-time.After(timeout + timeout/16): // a little later, because the probe's own error is more exact
		err = fmt.Errorf("no answer within %s", timeout)
	}
	if ctx.Err() == nil {
		p.Record(probe.Name, p.nodes.opt.Clock()-began, timeout, err)
	}
}

// run steps the judge until ctx ends.
func (p *Prober) run(ctx context.Context, n *Node) {
	var probing sync.WaitGroup
	defer probing.Wait()
	var advice *fitness.Move
	for pause := fitnessInterval; ; {
		select {
		case <-time.After(pause):
		case <-p.wakeUp:
		case <-ctx.Done():
			return
		}
		view := fitness.View{Peers: p.nodes.reports(ctx), Now: n.opt.Clock()}
		view.Works = n.currentPhase().allowsHandover(p.cfg.Moves)
		if view.Stalled, view.Failing = p.cfg.Stalled(view.Now); !p.cfg.Moves {
			view.Stalled = view.Failing // a health reason is not worth a login for each slow message
		}
		p.mu.Lock()
		names, findings, move := p.judge.Step(view)
		for i, name := range names {
			probe, timeout := p.probes[name], p.judge.TimeoutOf(name)
			delay := min(probeSpacing, fitnessInterval/time.Duration(len(names))) * time.Duration(i)
			probing.Go(func() {
				if i == 0 || wait.Sleep(ctx, delay) {
					p.probe(ctx, probe, timeout)
				}
			})
		}
		faults := p.judge.Faults()
		p.mu.Unlock()

		p.publish(findings, faults)
		if move != nil && !p.handOver(ctx, n, move) {
			advice = move
		}
		if advice != nil && !slices.ContainsFunc(faults, func(f fitness.Fault) bool { return f.Blocks && f.Name == advice.Probe }) {
			advice = nil
		}
		p.cfg.Report(faults, advice)
		if pause = fitnessInterval; findings.Asks != 0 {
			pause = inquiryInterval
		}
	}
}

func (p *Prober) publish(findings fitness.Findings, faults []fitness.Fault) {
	if !p.cfg.Moves {
		faults = nil
	}
	p.nodes.election.revise(func(h *health) bool {
		changed := h.faults != len(faults) || !reflect.DeepEqual(h.fitness.Probes, findings)
		h.fitness.Probes, h.faults = findings, len(faults)
		return changed
	})
}

// handOver follows the advice to move, and reports whether the handover has begun. It is refused during a pause, and if the successor's
// mirror is not in sync.
func (p *Prober) handOver(ctx context.Context, n *Node, move *fitness.Move) bool {
	err := refused("failover.fitness is off")
	if p.cfg.Moves {
		_, err = n.Handover(ctx, HandoverRequest{To: move.To, Reason: move.Evidence, Timeout: min(unfitDrain, n.opt.Workload.StopTimeout), unfit: true})
	}
	if errors.Is(err, ErrRefused) {
		n.log.Warn("another node could do work that this master cannot, but the role stays", "evidence", move.Evidence, "reason", err)
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.judge.Moved(n.opt.Clock())
	return true
}

// drainTimeout returns how long the messages in flight may take to finish at a stop or a handover.
func (p *Prober) drainTimeout() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	timeout := p.nodes.opt.Workload.StopTimeout
	if p.cfg.Moves && slices.ContainsFunc(p.judge.Faults(), func(f fitness.Fault) bool { return f.Repeated && !f.Server }) {
		return min(timeout, unfitDrain)
	}
	return timeout
}
