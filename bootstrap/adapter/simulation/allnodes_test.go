package simulation_test

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/component"
)

// TestSimulationOnAllNodes runs workflows with nodes: all. Workers join, drain and die, while masters change and keep the failed messages.
func TestSimulationOnAllNodes(t *testing.T) { runSchedules(t, newSharedPlan) }

// unflagged is a mutation: the broker does not flag redeliveries.
const unflagged = "unflagged redeliveries"

func TestMutationOnAllNodes(t *testing.T) {
	file := filepath.Join(t.TempDir(), "adapter.yaml")
	for s := range uint64(500) {
		p := newSharedPlan(s + 1)
		p.mutation = unflagged
		if slices.ContainsFunc(simulate(t, p, file).violations, func(v string) bool { return strings.HasPrefix(v, "mark:") }) {
			return
		}
	}
	t.Errorf("%s: no schedule breaks the invariant", unflagged)
}

// newSharedPlan returns the plan of a seed with a broker as its source, and without the settings that need a mirror.
func newSharedPlan(seed uint64) *plan {
	p := newPlan(seed)
	p.source, p.window = broker, 1
	p.settings = slices.DeleteFunc(p.settings, func(s string) bool { return strings.HasPrefix(s, "on-takeover") })
	p.settings[0] = fmt.Sprintf("nodes: all, pool: %d", p.pool)
	for i, s := range p.settings {
		p.settings[i] = strings.ReplaceAll(s, "checkpoint: true", "checkpoint: false")
	}
	r := rand.New(rand.NewPCG(seed, 1))
	for range r.IntN(6) {
		p.events[1+r.IntN(60)] = []string{"join", "drain", "crash"}[r.IntN(3)]
	}
	return p
}

// sharing is the state of the broker and its consumers. A worker is a master without a term.
type sharing struct {
	workers []*master
	joined  int
	// holders has the consumer of each message that is delivered and not settled. delivered has every message that was ever delivered.
	holders   map[string]*brokerConsumer
	delivered map[string]bool
}

// join starts another worker.
func (w *world) join(t *testing.T, cfg *spec.Config) {
	t.Helper()
	unlock := w.lock()
	s := &w.sharing
	if s.joined++; s.holders == nil {
		s.holders, s.delivered = map[string]*brokerConsumer{}, map[string]bool{}
	}
	w.interrupted = true // any node may repeat delivered parts, because a message fails as a whole
	m := &master{world: w, term: cluster.Term{Node: fmt.Sprint("worker-", s.joined)}}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	unlock()
	log := slog.New(slog.NewTextHandler(m, &slog.HandlerOptions{Level: slog.LevelError}))
	a, err := adapter.New(cfg, factory{m}, nil, log, adapter.Options{AllNodes: true, Failed: adapter.HandOver(m.handOver)})
	if err == nil {
		err = a.Init(t.Context())
	}
	if err == nil {
		err = a.Start(t.Context(), ports.Run{Gate: m, Mirror: ports.NoMirror{}, Unmirrored: true})
	}
	if err != nil && m.ctx.Err() == nil {
		t.Fatal(err)
	}
	m.adapter, s.workers = a, append(s.workers, m)
}

// handOver sends a failed message to the current master. The request or the response may be lost.
func (m *master) handOver(ctx context.Context, f ports.Failed) error {
	w := m.world
	unlock := w.call(m, "hand over %s", f.MessageID)
	to, unsent, unanswered := w.master.adapter, m.dead || w.fails("request", f.MessageID), w.fails("response", f.MessageID)
	unlock()
	if unsent || to == nil {
		return errAway
	}
	if err := to.Adopt(ctx, f); err != nil || !unanswered {
		return err
	}
	return errAway
}

// actOnWorkers makes an event happen to the workers, and replaces those that have crashed.
func (w *world) actOnWorkers(t *testing.T, cfg *spec.Config, event string) {
	t.Helper()
	s := &w.sharing
	chosen := s.workers[w.drawLocked("worker")%uint64(len(s.workers))]
	switch event {
	case "join":
		w.join(t, cfg)
	case "drain":
		w.retire(chosen)
	case "restart":
		w.restart(chosen)
	}
	s.workers = slices.DeleteFunc(s.workers, func(m *master) bool {
		if m.ctx.Err() == nil {
			return false
		}
		w.operators.Go(func() { w.retire(m) })
		return true
	})
	if len(s.workers) == 0 {
		w.join(t, cfg)
	}
}

// checkWorkers checks that no worker keeps anything in a world that has settled, and stops them.
func (w *world) checkWorkers() {
	for _, m := range w.sharing.workers {
		status, flights := m.adapter.Status().Workflows[0], m.adapter.Flights()
		w.retire(m)
		unlock := w.lock()
		if len(flights) > 0 || status.Account.InFlight+status.Stored+status.Held != 0 {
			w.violate("stranded: %s has %v, and the status %+v", m.term.Node, flights, status)
		}
		unlock()
	}
}

// brokerConsumer gets the first message that is neither acknowledged nor held by an open consumer on a live node.
type brokerConsumer struct {
	stateless
	node *master
}

func (*brokerConsumer) Rescanned() <-chan struct{}         { return nil }
func (*brokerConsumer) Backlog() (component.Backlog, bool) { return component.Backlog{}, false }
func (*brokerConsumer) Unconnected() error                 { return nil }

func (*brokerConsumer) Redelivers() bool { return true }

func (c *brokerConsumer) Close(context.Context) error {
	defer c.node.world.lock()()
	maps.DeleteFunc(c.node.world.sharing.holders, func(_ string, holder *brokerConsumer) bool { return holder == c })
	return nil
}

func (c *brokerConsumer) Receive(ctx context.Context) (*ports.Delivery, error) {
	for pause := time.Millisecond; ctx.Err() == nil && !ports.CallOf(ctx).Draining; pause = min(4*pause, 20*time.Second) {
		if d := c.next(); d != nil {
			return d, nil
		}
		wait.Sleep(ctx, pause)
	}
	return nil, context.Canceled
}

func (c *brokerConsumer) next() *ports.Delivery {
	w := c.node.world
	defer w.lock()()
	s := &w.sharing
	i := slices.IndexFunc(w.messages, func(m part) bool {
		holder := s.holders[m.Name]
		return !w.acknowledged[m.Name] && (holder == nil || holder.node.dead)
	})
	if i < 0 || c.node.dead {
		return nil
	}
	m := w.messages[i]
	d := &ports.Delivery{MessageID: m.Name, Batch: &batch{List: []part{m}}, Redelivered: s.delivered[m.Name] && w.mutation != unflagged}
	s.holders[m.Name], s.delivered[m.Name] = c, true
	w.logf(c.node, "deliver %s", m.Name)
	d.Settle = func(_ context.Context, failure error) error {
		defer w.call(c.node, "settle %s: %v", m.Name, failure)()
		if c.node.dead {
			return errNodeGone
		}
		delete(s.holders, m.Name)
		w.acknowledged[m.Name] = failure == nil
		return nil
	}
	return d
}
