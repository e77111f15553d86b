package host_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/stats"
	"github.com/understudy-ha/understudy/bootstrap/role/host"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// diary is what happened, in order.
type diary struct {
	mu    sync.Mutex
	lines []string
}

func (d *diary) note(format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lines = append(d.lines, fmt.Sprintf(format, args...))
}

func (d *diary) take() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	lines := d.lines
	d.lines = nil
	return lines
}

// fakeFailover is an election that does what the test says.
type fakeFailover struct {
	diary *diary
	// gateOpen asks the node, since a report may still be under way.
	gateOpen func() bool
	mu       sync.Mutex
	role     contract.RoleReport
	host     contract.HostReport
	moved    chan struct{}
	dead     chan struct{}
	// status is what the election says; resigned is the role that follows a resignation.
	status   contract.ElectionStatus
	resigned contract.RoleReport
	// later is what the host had reported when it resigned.
	later contract.Term
	// hung: it hears, and says nothing.
	hung atomic.Bool
}

// laterAtResign is the later term of which this one had heard from the host when that resigned.
func (f *fakeFailover) laterAtResign() contract.Term {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.later
}

func newFakeFailover(d *diary) *fakeFailover {
	return &fakeFailover{
		diary: d, role: contract.RoleReport{Role: contract.RoleStandby}, moved: make(chan struct{}), dead: make(chan struct{}),
		resigned: contract.RoleReport{Role: contract.RoleStandby, Reason: "resigned"},
	}
}

func (f *fakeFailover) become(r contract.RoleReport) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.role = r
	close(f.moved)
	f.moved = make(chan struct{})
}

func (f *fakeFailover) promote(term contract.Term) {
	f.become(contract.RoleReport{Role: contract.RoleMaster, Term: term, Valid: 5 * time.Second})
}

func (f *fakeFailover) now() (contract.RoleReport, contract.HostReport, <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	r := f.role
	r.EchoClock = f.host.Clock
	return r, f.host, f.moved
}

func (f *fakeFailover) Session(ctx context.Context, reports <-chan contract.HostReport, send func(contract.RoleReport) error) error {
	able := false
	for {
		role, host, moved := f.now()
		if able = able || host.CanLead; role.Role == contract.RoleMaster && !able {
			role = contract.RoleReport{Role: contract.RoleStandby} // Nobody is elected before it has said that it can lead.
		}
		if !f.hung.Load() {
			if err := send(role); err != nil {
				return err
			}
		}
		select {
		case r := <-reports:
			f.mu.Lock()
			f.host = r
			f.mu.Unlock()
		case <-moved:
		case <-f.dead:
			return errors.New("plugin died")
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (f *fakeFailover) Pause(context.Context, bool) error { return nil }

func (f *fakeFailover) ChangeMembers(context.Context, contract.MembersChange) ([]string, error) {
	return nil, nil
}

func (f *fakeFailover) Resign(ctx context.Context, term contract.Term, successor string) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if successor != "" {
		successor = " to " + successor
	}
	f.diary.note("resign %s%s", term, successor)
	if f.gateOpen() {
		f.diary.note("RESIGNED WITH AN OPEN GATE")
	}
	f.mu.Lock()
	f.later = f.host.Later
	next := f.resigned
	f.mu.Unlock()
	f.become(next)
	return nil
}

func (f *fakeFailover) Status(context.Context) (contract.ElectionStatus, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.status, nil
}

// know sets what the election says of the others; the order is theirs.
func (f *fakeFailover) know(peers ...contract.ElectionPeer) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.status = contract.ElectionStatus{NodeID: "a", Peers: peers}
	for _, p := range peers {
		f.status.Order = append(f.status.Order, p.NodeID)
	}
}

// fakeMirror commits everything at once until it is told otherwise.
type fakeMirror struct {
	contract.CacheSync
	diary  *diary
	result contract.CommitResult
	state  chan contract.MirrorState
	hung   atomic.Bool
	peers  []contract.MirrorPeer
	// more is in flight beside m1.
	more []contract.Entry
	// ended are the terms before.
	ended []contract.Term
	// recorded counts calls of Recorded.
	recorded atomic.Int32
	// refusedBy is the later term that Follow tells of.
	refusedBy contract.Term
	// clings: it cannot be let go.
	clings bool
	// silent: it answers no change.
	silent atomic.Bool
	// survived is what the memo of survival was made to say.
	survived atomic.Value
	// master is what its status says of the master that it follows.
	master atomic.Pointer[contract.MirrorStatus]
	// empty makes Lead return no entries.
	empty bool
	// sealed, if set, is the result of Lead.
	sealed *contract.Lead
	// barred describes the last call of Bar.
	barred atomic.Pointer[string]
}

func (m *fakeMirror) Lead(_ context.Context, term contract.Term) (contract.Lead, error) {
	m.diary.note("lead %s", term)
	if m.sealed != nil {
		return *m.sealed, nil
	}
	if m.empty {
		return contract.Lead{}, nil
	}
	entries := append([]contract.Entry{{MessageID: "m1", WorkflowID: "w", State: contract.EntryProducing}}, m.more...)
	return contract.Lead{Entries: entries, Ended: m.ended}, nil
}

func (m *fakeMirror) Follow(ctx context.Context) (contract.Term, error) {
	m.diary.note("follow")
	if m.clings {
		<-ctx.Done()
	}
	return m.refusedBy, nil
}

func (m *fakeMirror) Commit(_ context.Context, _ contract.Term, op contract.Op, quiet bool, settle func(contract.CommitResult, error)) {
	if op.MessageID == ports.SurvivedMemo {
		m.survived.Store(string(op.Payload))
	}
	if !m.silent.Load() && (!quiet || m.result != contract.Committed) {
		settle(m.result, nil)
	}
}

func (m *fakeMirror) Status(ctx context.Context) (contract.MirrorStatus, error) {
	if m.hung.Load() {
		<-ctx.Done()
	}
	if status := m.master.Load(); status != nil {
		return *status, nil
	}
	return contract.MirrorStatus{Peers: m.peers}, ctx.Err()
}

func (m *fakeMirror) Watch(ctx context.Context, changed func(contract.MirrorState)) error {
	for {
		select {
		case s := <-m.state:
			changed(s)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// fakeWorkload notes what is done to it.
type fakeWorkload struct {
	diary    *diary
	startErr error
	stopErr  error
	run      ports.Run
	// preparing, starting and draining are done by Init, Start and Stop, if they are set.
	preparing          func(ctx context.Context) error
	starting, draining func(ctx context.Context)
	// brittle: it cannot wait for a lease to come back.
	brittle bool
	// carried is how many messages its workers have.
	carried atomic.Uint64
}

func (w *fakeWorkload) PausesAtGate() bool { return !w.brittle }

func (w *fakeWorkload) Init(ctx context.Context) error {
	if w.preparing != nil {
		return w.preparing(ctx)
	}
	return nil
}

func (w *fakeWorkload) Start(ctx context.Context, run ports.Run) error {
	w.run = run
	w.diary.note("start term=%s in-flight=%d", run.Gate.Term(), len(run.InFlight))
	if w.starting != nil {
		w.starting(ctx)
	}
	return w.startErr
}

func (w *fakeWorkload) Stop(ctx context.Context) error {
	open := w.run.Gate.Check() == nil
	w.diary.note("stop gate-open=%v", open)
	if w.draining != nil {
		w.draining(ctx)
	}
	if w.stopErr == nil && w.run.AtRest != nil {
		w.run.AtRest()
	}
	return w.stopErr
}

func (w *fakeWorkload) Close(context.Context) error { return nil }
func (w *fakeWorkload) Status() adapter.Status {
	return adapter.Status{Workflows: []adapter.WorkflowStatus{{Counts: stats.Counts{InFlight: w.carried.Load()}}}}
}

// stage is a node with fakes around it, inside a synctest bubble.
type stage struct {
	*diary
	node     *host.Node
	failover *fakeFailover
	mirror   *fakeMirror
	workload *fakeWorkload
	stop     context.CancelFunc
	ended    chan error

	mu      sync.Mutex
	changes []host.Change // guarded by mu
}

// reported returns the reports of changes of role since the last call.
func (s *stage) reported() []host.Change {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	changes := s.changes
	s.changes = nil
	return changes
}

func newStage(t *testing.T, failover bool) *stage { return newStageWith(t, failover, nil) }

// newStageWith is a stage with another workload around the fake one, or an error in place of it.
func newStageWith(t *testing.T, failover bool, build func(*fakeWorkload) (host.Workload, error)) *stage {
	t.Helper()
	return setStage(t, failover, build, func(*stage, *host.Options) {})
}

// setStage is a stage whose options can be changed, before it begins.
func setStage(t *testing.T, failover bool, build func(*fakeWorkload) (host.Workload, error), set func(*stage, *host.Options)) *stage {
	t.Helper()
	d := &diary{}
	s := &stage{
		diary: d, failover: newFakeFailover(d), workload: &fakeWorkload{diary: d}, ended: make(chan error, 1),
		mirror: &fakeMirror{diary: d, result: contract.Committed, state: make(chan contract.MirrorState)},
	}
	start := time.Now()
	opt := host.Options{
		NodeID: "a", Cluster: "c", Mirror: failover, Log: slog.New(slog.DiscardHandler), Now: time.Now,
		Clock: func() time.Duration { return time.Since(start) },
		Workload: host.WorkloadOptions{ID: "orders", StopTimeout: time.Minute, Build: func() (host.Workload, error) {
			if build != nil {
				return build(s.workload)
			}
			return s.workload, nil
		}},
	}
	if failover {
		opt.Part, opt.Election = host.Candidate, host.ElectionOptions{Delay: time.Second, Patience: 5 * time.Second}
	}
	opt.Changed = func(c host.Change) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.changes = append(s.changes, c)
	}
	set(s, &opt)
	s.node = host.New(opt)
	s.failover.gateOpen = func() bool { return s.node.Status().GateOpen }
	ctx, stop := context.WithCancel(t.Context())
	s.stop = stop
	if failover {
		s.node.FailoverUp(s.failover)
		s.node.MirrorUp(s.mirror)
	}
	go func() { s.ended <- s.node.Run(ctx) }()
	return s
}

func (s *stage) expect(t *testing.T, want ...string) {
	t.Helper()
	synctest.Wait()
	if got := s.take(); !slices.Equal(got, want) {
		t.Errorf("happened:\n  %s\nwant:\n  %s", strings.Join(got, "\n  "), strings.Join(want, "\n  "))
	}
}

func (s *stage) end(t *testing.T) {
	t.Helper()
	s.stop()
	if err := <-s.ended; err != nil {
		t.Errorf("a clean stop returned %v", err)
	}
}
