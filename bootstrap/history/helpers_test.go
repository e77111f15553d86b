package history

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/history/store"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// network connects histories in one process. Requests and responses are encoded, as between nodes.
type network struct {
	tb  testing.TB
	dir string

	mu    sync.Mutex
	nodes map[string]*History
	down  map[string]bool
}

func newNetwork(tb testing.TB) *network {
	tb.Helper()
	return &network{tb: tb, dir: tb.TempDir(), nodes: map[string]*History{}, down: map[string]bool{}}
}

// link is the Cluster of one node.
type link struct {
	*network
	node string
}

func (l link) HistoryPeers(context.Context) (alive, down []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Keys(l.nodes)), func(n string) bool { return n == l.node }), slices.Collect(maps.Keys(l.down))
}

func (l link) ExchangeHistory(ctx context.Context, node string, request *historyv1.ExchangeRequest) (*historyv1.ExchangeResponse, error) {
	l.mu.Lock()
	other := l.nodes[node]
	l.mu.Unlock()
	if other == nil {
		return nil, errors.New("it is down")
	}
	arrived, back := &historyv1.ExchangeRequest{}, &historyv1.ExchangeResponse{}
	data, err := request.MarshalVT()
	if err = errors.Join(err, arrived.UnmarshalVT(data)); err != nil {
		return nil, err
	}
	response, err := other.Exchange(ctx, arrived)
	if err != nil {
		return nil, err
	}
	if data, err = response.MarshalVT(); len(data) > 1<<20 || request.SizeVT() > 1<<20 {
		l.tb.Errorf("an exchange of %d and %d bytes does not fit into a NATS message", request.SizeVT(), len(data))
	}
	return back, errors.Join(err, back.UnmarshalVT(data))
}

func (n *network) start(node string, adjust ...func(*Options)) *History {
	options := Options{
		Options: store.Options{Dir: filepath.Join(n.dir, node), MaxAge: 24 * time.Hour, MaxSize: 1 << 30, Log: slog.New(slog.DiscardHandler)},
		Node:    node, MaxQueued: 32 << 20, Hide: func(text string) string { return strings.ReplaceAll(text, "hunter2", "***") }, Cluster: link{n, node},
	}
	for _, change := range adjust {
		change(&options)
	}
	h := New(options)
	h.Start(n.tb.Context())
	n.mu.Lock()
	defer n.mu.Unlock()
	n.nodes[node] = h
	delete(n.down, node)
	n.tb.Cleanup(func() { n.stop(node) })
	return h
}

func (n *network) stop(node string) {
	n.mu.Lock()
	h := n.nodes[node]
	delete(n.nodes, node)
	n.down[node] = true
	n.mu.Unlock()
	if h != nil {
		h.Stop(context.Background())
	}
}

// sizeOfA returns the bytes in the files of node a.
func (n *network) sizeOfA() (total int64) {
	must(n.tb, filepath.WalkDir(filepath.Join(n.dir, "a"), func(path string, _ fs.DirEntry, err error) error {
		if info, missing := os.Stat(path); missing == nil && !info.IsDir() {
			total += info.Size()
		}
		return err
	}))
	return total
}

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

func orderID(number int) string {
	return fmt.Sprintf("%08x-5b1e-4c7a-9d3f-%012x", uint32(number)*2654435761, number)
}

// receive begins the trail of an order.
func receive(h *History, number int, workflow string) ports.Trail {
	t := h.Open(ports.Subject{MessageID: orderID(number), Workflow: workflow, Term: "1:" + h.options.Node})
	file := fmt.Sprintf("po-%d.xml", number)
	t.Describe(ports.Description{File: file, Source: "/srv/in/" + file, Keys: []ports.Key{{Name: "order", Values: []string{fmt.Sprint(number)}}}})
	t.Add(ports.Event{Kind: ports.EventReceived, Step: "consumer", Parts: 1})
	return t
}

func produce(t ports.Trail, err error) {
	t.Add(ports.Event{Kind: ports.EventStarted, Step: "producer"})
	if err == nil {
		t.Answer(ports.Answer{Destination: "http https://erp.example.com/orders", Text: "HTTP 200"})
	}
	t.Add(ports.Event{Kind: ports.EventProduce, Step: "producer", Parts: 1, Err: err})
}

func finish(t ports.Trail, outcome ports.Outcome) {
	t.Add(ports.Event{Kind: ports.EventEnd, Outcome: outcome, Fates: []int32{1, 0, 1}})
}

func deliver(h *History, number int) {
	t := receive(h, number, "orders")
	produce(t, nil)
	finish(t, ports.OutcomeDelivered)
}

// findAll returns the ids of all pages of a search, and the warnings of the last one.
func findAll(tb testing.TB, h *History, request *historyv1.SearchHistoryRequest) (ids, warnings []string) {
	tb.Helper()
	for request.Cursor = ""; ; {
		page, err := h.Search(tb.Context(), request)
		must(tb, err)
		for _, m := range page.Messages {
			ids = append(ids, m.MessageId)
		}
		if request.Cursor = page.Cursor; page.Cursor == "" {
			return ids, page.Warnings
		}
	}
}

func count(tb testing.TB, h *History) int {
	tb.Helper()
	ids, _ := findAll(tb, h, &historyv1.SearchHistoryRequest{Limit: maxLimit})
	return len(ids)
}

// stored returns the ids of all records and chunks in the store of a node.
func stored(h *History) map[string]bool {
	view := h.store.Load().View()
	defer view.Close()
	ids := map[string]bool{}
	for _, segment := range view.Segments {
		for _, block := range view.Blocks(segment, nil) {
			for _, r := range view.Read(segment, block, nil) {
				ids[r.MessageId] = true
			}
		}
	}
	return ids
}

func smallSegments(o *Options) { o.MaxSize = 1 << 20 }
