package node

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/config"
	"github.com/understudy-ha/understudy/bootstrap/host"
	"github.com/understudy-ha/understudy/bootstrap/supervisor"
	"github.com/understudy-ha/understudy/failover"
	"github.com/understudy-ha/understudy/internal/boottime"
	"github.com/understudy-ha/understudy/plugins/contract"
	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// programConfig is the workload that is a program; false if it is an adapter.
func (s *setup) programConfig() (supervisor.Config, bool) {
	w := s.cfg.Workload
	signal := w.StopSignal
	if s.cfg.Origin("workload.stop.signal") == "default" {
		signal = supervisor.StopSignalOf(w.Command, signal)
	}
	return supervisor.Config{
		Command: w.Command, Dir: w.Dir, Env: w.Env, StopSignal: signal, StopTimeout: w.StopTimeout,
		NoCgroup: w.Cgroup == config.ToggleOff, Restart: supervisor.Restart(w.Restart), RestartMax: w.RestartMax,
		RestartWindow: w.RestartWindow, CoolDown: w.CoolDown,
	}, w.Enabled() && !s.cfg.Witness
}

// checkProgram is about a program as workload.
func (s *setup) checkProgram() error {
	cfg, ok := s.programConfig()
	if !ok {
		return nil
	}
	faults := []error{cfg.Validate()}
	if s.checkOnly && faults[0] == nil { // A node that starts waits for what is missing: it may be on a disk that comes later.
		path, err := cfg.Find()
		if err != nil {
			faults = append(faults, s.placed(err.Error()))
		} else if err := checkScript(path); err != nil {
			faults = append(faults, s.placed("workload.command: "+err.Error()))
		}
	}
	if s.cfg.ClusterName == "" && len(s.cfg.Factories) > 0 {
		faults = append(faults, errors.New("cluster.name: a program has no id that the cluster could be called by, and two clusters of one name on "+
			"a network would be one; set it"))
	}
	if len(s.cfg.Factories) > 0 {
		if err := s.fit(cfg.StopTimeout); err != nil {
			faults = append(faults, fmt.Errorf("%s: %w", s.cfg.Origin("workload.stop.timeout"), err))
		}
	}
	return errors.Join(faults...)
}

// fit checks that a program can be stopped before the lease of its master has ended, so that it never runs beside that of the next master.
func (s *setup) fit(stop time.Duration) error {
	if i := s.cfg.Interlok; i != nil {
		return supervisor.FitPings(stop, i.Interval, s.cfg.FailoverLease())
	}
	drift := 0.0
	if s.cfg.FailoverMembers > 0 {
		election, _ := failover.ConfigFromProperties(s.cfg.Properties()) // checkElection, or the plugin, says what is wrong with them.
		drift = election.Drift
	}
	return supervisor.Fit(stop, s.cfg.FailoverDelay, s.cfg.FailoverRetries, drift)
}

// programID names the program at joinpoints and in the log.
func programID(cfg supervisor.Config) string { return cfg.Name() }

// programDigest identifies the command. Nodes compare their digests to find out whether they run the same program.
func programDigest(cfg supervisor.Config) string {
	sum := sha256.Sum256([]byte(strings.Join(cfg.Command, "\x00")))
	return hex.EncodeToString(sum[:])
}

// buildProgram makes the program of one mastership.
func (r *runner) buildProgram(cfg supervisor.Config) (host.Workload, error) {
	shim, err := shimCommand()
	if err != nil {
		return nil, err
	}
	var lease time.Duration
	if r.gated {
		lease = r.setup.cfg.FailoverLease()
	}
	p := &program{id: programID(cfg), Workload: supervisor.New(supervisor.Options{
		Config: cfg, NodeID: r.nodeID, Cluster: r.setup.cluster(), DataDir: r.setup.cfg.DataDir, Lease: lease, Clock: boottime.Now,
		Shim: shim, Liveness: r.node.Load().LivenessFile, Log: r.log,
	})}
	r.program.Store(p)
	return p, nil
}

// shimCommand is the command of the shim, the process that starts the program and ends it with the lease. It is this binary; on Linux the one
// that runs, even if an upgrade has replaced the file since.
func shimCommand() ([]string, error) {
	path, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("find this binary, which is the shim of the program as well: %w", err)
	}
	const self = "/proc/self/exe"
	if running, err := os.Stat(self); err == nil {
		if named, err := os.Stat(path); err != nil || !os.SameFile(running, named) {
			path = self
		}
	}
	return []string{path, supervisor.ShimArgument}, nil
}

// program is a supervisor.Workload as the host sees it.
type program struct {
	*supervisor.Workload
	id string
}

var (
	_ host.Workload = (*program)(nil)
	_ host.Failing  = (*program)(nil)
	_ host.Pausable = (*program)(nil)
)

// termLease is what a program needs to know of the gate: the term and how long the lease lasts. host.Pass implements it.
type termLease interface {
	supervisor.Lease
	TermHeld() contract.Term
}

// Start implements host.Workload. A program is told its term and its lease; no messages are handed over to it.
func (p *program) Start(ctx context.Context, run adapter.Run) error {
	m := supervisor.Mastership{Context: run.Gate.Context()}
	if h, ok := run.Gate.(termLease); ok {
		term := h.TermHeld()
		m.Term, m.TermNode, m.Lease = term.Number, term.Node, h
	}
	return p.Workload.Start(ctx, m)
}

// PausesAtGate implements host.Pausable: the shim stops the program when the lease lapses, and it is started again when the
// lease comes back.
func (p *program) PausesAtGate() bool { return true }

// Status implements host.Workload.
func (p *program) Status() adapter.Status {
	s := adapter.Status{ID: p.id, State: adapter.StateInitialised}
	switch p.Workload.Status().State {
	case supervisor.StateIdle:
	case supervisor.StateFailed:
		s.State = adapter.StateStopped
	default:
		s.State = adapter.StateStarted
	}
	return s
}

// programStatus is what bootstrap status says of the program.
func (r *runner) programStatus(out *controlv1.StatusResponse) {
	p := r.program.Load()
	if p == nil {
		return
	}
	s := p.Workload.Status()
	out.Program = &controlv1.ProgramStatus{
		Command: s.Command, State: string(s.State), Pid: int32(s.PID), ShimPid: int32(s.Shim), Restarts: uint32(s.Restarts),
		LastExit: s.LastExit, ContainedBy: s.Contained,
	}
}
