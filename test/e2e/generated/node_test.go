package generated_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/adapter/failedstore"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpserver"
	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/plugins/component"
)

// mirror is the log of the cluster, with the real ledger. A takeover loses the changes for which no commit has been awaited.
type mirror struct {
	mu        sync.Mutex // guards the fields below
	table     *ledger.Table
	log       []ledger.LogEntry
	committed int
}

func (m *mirror) appendLocked(term cluster.Term, op cluster.Op) {
	e := ledger.LogEntry{Position: cluster.Position{Term: term, Index: uint64(len(m.log) + 1)}, Op: op}
	if err := m.table.Apply(&e); err != nil {
		panic(err)
	}
	m.log = append(m.log, e)
}

func (m *mirror) beginTerm(term cluster.Term) (entries []ports.Entry) {
	m.mu.Lock()
	defer m.mu.Unlock()
	kept := m.log[:m.committed]
	m.table, m.log = ledger.New(ledger.Limits{DedupeCount: 1000, DedupeTime: 1000 * time.Hour}), nil
	for _, e := range kept {
		m.appendLocked(e.Position.Term, e.Op)
	}
	m.appendLocked(term, cluster.Op{Kind: cluster.OpTermBegun, Time: time.Now()})
	m.committed = len(m.log)
	for _, e := range m.table.Entries() {
		entries = append(entries, ports.Entry{Entry: e})
	}
	return entries
}

// unfinished returns the ids of the messages in flight, and of their notes.
func (m *mirror) unfinished() (ids []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, e := range m.table.Entries() {
		if !ports.IsMemo(e.MessageID) || strings.HasPrefix(e.MessageID, ports.NotePrefix) {
			ids = append(ids, e.MessageID)
		}
	}
	return ids
}

func (m *mirror) finished(_ context.Context, id string) (bool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	done, _ := m.table.Finished(id)
	return done, nil
}

func (m *mirror) receipt(_ context.Context, id string) (string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.table.Receipt(id), nil
}

// node is one master, with a new disk. It is the gate and the mirror of its adapter.
type node struct {
	*adapter.Adapter
	world   *world
	term    cluster.Term
	factory *components.Factory
	mux     *httpserver.Mux
	log     *slog.Logger
	ctx     context.Context // the lifetime of the gate
	crash   context.CancelFunc
	// reloads and requests count the deployments that it has finished, and the requests of the sender.
	reloads, requests atomic.Int64
}

// startNode returns an error if the check refuses the adapter file.
func startNode(w *world, term uint64) (*node, error) {
	n := &node{world: w, term: cluster.Term{Number: term, Node: fmt.Sprint("n", term)}, mux: &httpserver.Mux{}}
	n.log = slog.New(slog.NewTextHandler(w.servers, &slog.HandlerOptions{Level: slog.LevelWarn}))
	cfg, factory := n.load()
	n.factory = factory
	var err error
	if term == 1 {
		err = spec.Check(cfg, n.factory)
	}
	if err != nil {
		return nil, errors.Join(err, n.factory.Close(w.t.Context()))
	}
	n.ctx, n.crash = context.WithCancel(w.t.Context())
	http.DefaultTransport = &http.Transport{DialTLSContext: n.dial} // the clients copy it
	store, err := failedstore.Open(filepath.Join(w.dir, n.term.Node), failedstore.Limits{MaxMessages: 1000, MaxBytes: 1 << 30})
	w.must(err)
	n.Adapter, err = adapter.New(cfg, n.factory, nil, n.log, adapter.Options{Failed: store, RedeliveryWait: time.Second, DurableMirror: true})
	w.must(err)
	w.must(n.Init(n.ctx))
	run := ports.Run{Gate: n, Mirror: n, InFlight: w.mirror.beginTerm(n.term), Finished: w.mirror.finished, Receipt: w.mirror.receipt}
	run.Shared = func() bool { return true }
	if err := n.Start(n.ctx, run); n.Check() == nil {
		w.must(err)
	}
	return n, nil
}

// load reads the current version of the adapter file, and returns it with a new factory.
func (n *node) load() (*spec.Config, *components.Factory) {
	w, registry := n.world, &component.Registry{}
	w.must(registry.Register(queueOf(n)))
	file := filepath.Join(w.dir, "adapter.yaml")
	w.must(os.WriteFile(file, []byte(w.file(w.second)), 0o600))
	cfg, err := spec.Load(file)
	w.must(err)
	factory, err := components.New(components.Options{Logger: n.log, Dir: w.dir, Registry: registry, Mux: n.mux, After: n.factory})
	w.must(err)
	return cfg, factory
}

func (n *node) stop() {
	n.crash()
	ctx, cancel := context.WithTimeout(n.world.t.Context(), time.Minute)
	defer cancel()
	n.world.must(errors.Join(n.Close(ctx), n.factory.Close(ctx)))
}

func (n *node) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	go n.world.servers.serve(server, n) // the bubble waits for it
	return client, nil
}

func (n *node) Context() context.Context { return n.ctx }
func (n *node) Term() string             { return n.term.String() }

func (n *node) Check() error {
	n.world.readFolders(n.crash)
	if n.ctx.Err() != nil {
		return ports.ErrGateShut
	}
	return nil
}

func (n *node) Commit(_ context.Context, ops []cluster.Op) ports.Committed {
	n.world.readFolders(n.crash)
	if _, fault := n.world.servers.call(mirrorCalls); fault != "" {
		n.world.servers.logf("crash at the commit %s %q", ops[0].Kind, ops[0].MessageID)
		n.crash()
	}
	m, results := &n.world.mirror, make([]ports.CommitResult, len(ops))
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := 0; i < len(ops) && n.ctx.Err() == nil; i++ {
		op := ops[i]
		op.Time = time.Now()
		verdict, invalid := m.table.Decide(&op)
		if verdict == ledger.Accept {
			m.appendLocked(n.term, op)
		}
		results[i].Done = verdict == ledger.DoneBefore
		if invalid != nil {
			results[i].Err = fmt.Errorf("%w: %w", ports.ErrRefused, invalid)
		}
	}
	index := len(m.log)
	return func(context.Context) []ports.CommitResult {
		m.mu.Lock()
		defer m.mu.Unlock()
		if n.ctx.Err() != nil {
			return slices.Repeat([]ports.CommitResult{{Err: ports.ErrNotLeading}}, len(ops))
		}
		m.committed = max(m.committed, index)
		return results
	}
}
