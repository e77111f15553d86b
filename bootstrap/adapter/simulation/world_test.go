package simulation_test

import (
	"bytes"
	"context"
	"fmt"
	"hash/fnv"
	"log/slog"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/internal/cluster"
)

// world is everything around the engine in one run. Its lock guards all of it.
type world struct {
	*plan
	mu     sync.Mutex
	mirror mirror
	stores [2]map[string]ports.Failed
	master *master
	// path is that of the adapter file, and release the index of the one that is deployed.
	path    string
	release int
	// deployments has the releases that the operator has tried to deploy, in order.
	deployments []int
	// sharing is the cluster around a broker.
	sharing sharing
	// operators counts the goroutines that act as operators, and those that stop a master which has crashed.
	operators sync.WaitGroup

	// calls counts the calls of the engine; due has the events that they have made due. calm ends faults and events.
	calls int
	due   chan string
	calm  bool
	draws map[string]uint64
	// alone says that no standby is in sync; until fullUntil the stores take no new message.
	alone     bool
	fullUntil time.Time
	began     time.Time
	trace     []string

	// What has happened, for the invariants. The maps have the names of messages or of orders.
	acknowledged, givenBack, dropped, operated, failed map[string]bool
	arrivals                                           []arrival
	// copies are what the receivers of branches hold.
	copies []keptCopy
	// largestGroup is the most messages that the producer has got in one call.
	largestGroup int
	stored       []storedMessage
	// corrected has the orders that an operator has corrected, long enough ago for the mirror to have the correction.
	corrected map[string]bool
	// revoked is consumer.revoked of the master. unordered has those of them that a new master has found in the mirror: it resumes them
	// without their predecessors if the source takes too long.
	revoked, unordered map[string]bool
	// edited has the ids of the messages that an operator has edited.
	edited map[string]bool
	// responses has what the sender of a message has got, refusals the terms in which an on-error has responded to it.
	responses map[string]string
	refusals  map[string][]cluster.Term
	// interrupted says that a master or the workflow has been stopped, crashed that the current master has crashed.
	interrupted, crashed bool
	violations           []string
}

// master is one term of one node. It is the gate, the mirror and the log of its adapter.
type master struct {
	world   *world
	term    cluster.Term
	adapter *adapter.Adapter
	factory ports.Factory
	ctx     context.Context // the lifetime of the gate
	cancel  context.CancelFunc
	// dead says that the node has crashed: nothing that it does has an effect.
	dead bool
	// waiting has the messages whose senders wait for this master.
	waiting map[string]bool
}

func (m *master) Context() context.Context { return m.ctx }
func (m *master) Term() string             { return m.term.String() }

func (m *master) Check() error {
	if m.ctx.Err() != nil {
		return ports.ErrGateShut
	}
	return nil
}

func (m *master) Write(line []byte) (int, error) {
	defer m.world.lock()()
	if bytes.Contains(line, []byte("illegal transition")) {
		m.world.violate("illegal transition: %s", line)
	}
	if bytes.Contains(line, []byte("which was not kept")) {
		m.world.violate("original: %s", line)
	}
	m.world.logf(m, "%s", bytes.TrimSpace(line))
	return len(line), nil
}

func (w *world) lock() (unlock func()) {
	w.mu.Lock()
	return w.mu.Unlock
}

func (w *world) logf(m *master, format string, args ...any) {
	if *seed != 0 && !m.dead {
		w.trace = append(w.trace, fmt.Sprintf("%12s %s ", time.Since(w.began), m.term)+fmt.Sprintf(format, args...))
	}
}

func (w *world) violate(format string, args ...any) {
	w.violations = append(w.violations, fmt.Sprintf(format, args...))
}

// call locks the world for a call of the engine. A crash that is due takes effect before the call.
func (w *world) call(m *master, format string, args ...any) (unlock func()) {
	unlock = w.lock()
	if m.dead {
		return unlock
	}
	w.calls++
	if event := w.events[w.calls]; event != "" && !w.calm {
		w.logf(m, "EVENT %s", event)
		if event == "crash" {
			m.dead, w.crashed = true, true
			m.cancel()
		}
		w.due <- event
	}
	w.logf(m, format, args...)
	return unlock
}

// draw returns a number that depends on the seed, the subject and how often that has been drawn, but not on other subjects.
func (w *world) draw(site, subject string) uint64 {
	key := site + " " + subject
	w.draws[key]++
	h := fnv.New64a()
	fmt.Fprint(h, w.draws[key], key, w.seed)
	return h.Sum64() >> 16
}

func (w *world) fails(site, subject string) bool {
	return !w.calm && int(w.draw(site, subject)%100) < w.faultRate
}

func (w *world) isFull() bool { return time.Now().Before(w.fullUntil) }

// noteRefusal is called when a step refuses the content of an order.
func (w *world) noteRefusal(name string) {
	if w.corrected[name] {
		w.violate("correction: %s was refused after its correction", name)
	}
}

// load reads a release of the adapter file.
func (p *plan) load(t *testing.T, file string, release int) *spec.Config {
	t.Helper()
	if err := os.WriteFile(file, []byte(p.file(release)), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, err := spec.Load(file)
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// simulate runs a plan, and returns the world with its violations.
func simulate(t *testing.T, p *plan, file string) *world {
	t.Helper()
	cfg := p.load(t, file, 0)
	if p.site == south {
		simulate(t, p.atOtherSite(), file)
	}
	var w *world
	synctest.Test(t, func(t *testing.T) {
		w = &world{
			plan: p, path: file, stores: [2]map[string]ports.Failed{{}, {}}, due: make(chan string, len(p.events)+1), draws: map[string]uint64{}, began: time.Now(),
			acknowledged: map[string]bool{}, givenBack: map[string]bool{}, dropped: map[string]bool{},
			operated: map[string]bool{}, failed: map[string]bool{}, corrected: map[string]bool{}, edited: map[string]bool{},
			responses: map[string]string{}, refusals: map[string][]cluster.Term{}, unordered: map[string]bool{},
		}
		w.fullUntil = w.began.Add(p.fullFor)
		w.promote(t, cfg)
		if p.source == broker {
			w.join(t, cfg)
			w.join(t, cfg)
		}
		for rounds := 0; rounds < 3; {
			select {
			case event := <-w.due:
				w.act(t, cfg, event)
			case <-time.After(40 * time.Second):
				if rounds++; rounds == p.blackout {
					w.cutPower(t, cfg)
				}
				w.act(t, cfg, []string{"", "correct", "retry", ""}[rounds])
			}
		}
		w.settle(t, cfg)
		w.check()
		w.checkWorkers()
		w.retire(w.master)
		w.operators.Wait()
	})
	return w
}

// promote starts the next master, on the other node.
func (w *world) promote(t *testing.T, cfg *spec.Config) {
	t.Helper()
	unlock := w.lock()
	m := &master{world: w, term: cluster.Term{Number: 1, Node: "b"}, waiting: map[string]bool{}}
	if old := w.master; old != nil {
		m.term.Number = old.term.Number + 1
		m.term.Node = []string{"a", "b"}[m.term.Number%2]
		old.dead, w.interrupted = true, true
	}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	w.master = m
	entries := w.mirror.beginTerm(m.term, int(w.draw("tail", "")%4))
	w.excuseUnmirrored()
	w.excuseRevoked()
	unlock()
	log := slog.New(slog.NewTextHandler(m, &slog.HandlerOptions{Level: map[bool]slog.Level{true: slog.LevelInfo, false: slog.LevelError}[*seed != 0]}))
	options := adapter.Options{Failed: store{m, w.stores[m.term.Number%2]}}
	if w.mutation != namelessCluster {
		options.Cluster = func() adapter.Cluster { return adapter.Cluster{Name: w.site} }
	}
	if w.memory > 0 {
		options.Memory = budget.New(w.memory, log)
	}
	if w.release > 0 {
		cfg = w.load(t, w.path, w.release)
	}
	m.factory = m.newFactory(t)
	a, err := adapter.New(cfg, m.factory, nil, log, options)
	if err == nil {
		err = a.Init(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	unlock = w.lock()
	m.adapter = a
	unlock()
	entries, backlog := splitBacklog(entries, m.term)
	finished := func(_ context.Context, id string) (bool, error) {
		defer w.lock()()
		found, _ := w.mirror.table.Finished(id)
		return found, nil
	}
	err = a.Start(t.Context(), ports.Run{Gate: m, Mirror: m, Finished: finished, InFlight: entries, Backlog: backlog, Succeeds: m.term.Number > 1, Format: w.format, Shared: func() bool {
		defer w.lock()()
		return !w.alone
	}})
	if err != nil && m.ctx.Err() == nil {
		t.Fatal(err)
	}
	w.transferStranded(m)
}

// retire stops a master, which has a second for it.
func (w *world) retire(m *master) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	err := m.adapter.Close(ctx)
	m.cancel()
	account := m.adapter.Status().Workflows[0].Account
	defer w.lock()()
	if err != nil {
		w.violate("stop: %v", err)
	}
	if account.InFlight > 1000 {
		w.violate("account: more parts have left than came in: %+v", account)
	}
}
