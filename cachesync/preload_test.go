package cachesync_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/cluster/logentry"
)

func largeMessage() cluster.Op {
	return cluster.Op{Kind: cluster.OpReceived, MessageID: "large", WorkflowID: "w", Payload: bytes.Repeat([]byte("a line\n"), 300_000)}
}

// withDisks starts the master a and the standbys b and c.
func withDisks(t *testing.T, net *network) []*node {
	t.Helper()
	var nodes []*node
	for _, id := range []string{"a", "b", "c"} {
		net.disks[id] = newDisk()
		nodes = append(nodes, net.start(id))
	}
	lead(t, nodes[0], 1)
	return nodes
}

// beginPreload returns where the result of Preload will come.
func beginPreload(ctx context.Context, master *node, op cluster.Op) <-chan func() {
	preloaded := make(chan func(), 1)
	go func() { preloaded <- master.Preload(ctx, term(1, master.id), op) }()
	return preloaded
}

// expectOnEveryDisk is called when op has just been committed.
func expectOnEveryDisk(t *testing.T, nodes []*node, op cluster.Op) {
	t.Helper()
	for _, p := range nodes {
		if !bytes.Equal(p.store.disk.copy().entries[op.MessageID].Payload, op.Payload) || !reflect.DeepEqual(p.Table(), nodes[0].Table()) {
			t.Errorf("%s lacks the committed payload", p.id)
		}
	}
}

func expectNoPreloads(t *testing.T, nodes []*node) {
	t.Helper()
	time.Sleep(time.Second)
	for _, p := range nodes {
		if inMemory, onDisk := p.Preloads(), p.store.preloads.Load(); inMemory != 0 || onDisk != 0 {
			t.Errorf("%s has %d preloads in memory, and %d on disk", p.id, inMemory, onDisk)
		}
	}
}

func TestSmallCommitsPassAPreload(t *testing.T) {
	for slow := range 3 {
		synctest.Test(t, func(t *testing.T) {
			net := newNetwork(t, 1, nil)
			defer net.stop()
			nodes, op := withDisks(t, net), largeMessage()
			nodes[slow].store.preloadStuck.Store(true)
			preloaded := beginPreload(t.Context(), nodes[0], op)
			synctest.Wait()
			commit(t, nodes[0], 1, received("small"), cluster.Committed)
			if len(preloaded) > 0 {
				t.Fatalf("the preload has not waited for the disk of %s", nodes[slow].id)
			}
			nodes[slow].store.preloadStuck.Store(false)
			release := <-preloaded
			commit(t, nodes[0], 1, op, cluster.Committed)
			expectOnEveryDisk(t, nodes, op)
			release()
			if named := net.preloaded.Load(); named != 2 {
				t.Errorf("%d batches have named the preload, want one for each standby", named)
			}
			expectNoPreloads(t, nodes)
		})
	}
}

func TestPreloadOfAResultWithItsOriginal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNetwork(t, 1, nil)
		defer net.stop()
		net.withoutPreloads = "c"
		nodes, original := withDisks(t, net), largeMessage()
		result := cluster.Op{Kind: cluster.OpStepped, MessageID: original.MessageID, Step: "s", Payload: append(resultWithOriginal(original.Payload), "rest"...)}
		for _, op := range []cluster.Op{original, result} {
			release := nodes[0].Preload(t.Context(), term(1, "a"), op)
			commit(t, nodes[0], 1, op, cluster.Committed)
			expectOnEveryDisk(t, nodes, op)
			release()
		}
		if named := net.preloaded.Load(); named != 2 {
			t.Errorf("%d batches have named a preload, want both for b and none for c", named)
		}
	})
}

// Whatever happens to a preload, the commit brings the payload to every disk.
func TestCommitAfterAFailedPreload(t *testing.T) {
	for name, preload := range map[string]func(t *testing.T, net *network, nodes []*node, op cluster.Op) (release func()){
		"the streams break afterwards": func(t *testing.T, net *network, nodes []*node, op cluster.Op) func() {
			defer net.reset()
			return <-beginPreload(t.Context(), nodes[0], op)
		},
		"a standby never answers": func(t *testing.T, _ *network, nodes []*node, op cluster.Op) func() {
			nodes[1].store.preloadStuck.Store(true)
			defer nodes[1].store.preloadStuck.Store(false)
			return <-beginPreload(t.Context(), nodes[0], op)
		},
		"a disk is full": func(t *testing.T, _ *network, nodes []*node, op cluster.Op) func() {
			nodes[1].store.full.Store(true)
			defer nodes[1].store.full.Store(false)
			return <-beginPreload(t.Context(), nodes[0], op)
		},
		"it had another payload": func(t *testing.T, _ *network, nodes []*node, op cluster.Op) func() {
			op.Payload = bytes.ToUpper(op.Payload)
			return <-beginPreload(t.Context(), nodes[0], op)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				net := newNetwork(t, 1, nil)
				defer net.stop()
				nodes, op := withDisks(t, net), largeMessage()
				release := preload(t, net, nodes, op)
				commit(t, nodes[0], 1, op, cluster.Committed)
				expectOnEveryDisk(t, nodes, op)
				release()
				expectNoPreloads(t, nodes)
			})
		})
	}
}

func TestPreloadEndsWithItsTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNetwork(t, 1, nil)
		defer net.stop()
		nodes := withDisks(t, net)
		nodes[0].store.preloadStuck.Store(true)
		preloaded := beginPreload(t.Context(), nodes[0], largeMessage())
		synctest.Wait()
		if taken := lead(t, nodes[1], 2); len(taken.Entries) > 0 {
			t.Errorf("a preload has become %d messages", len(taken.Entries))
		}
		release := <-preloaded
		nodes[0].store.preloadStuck.Store(false)
		release()
		expectNoPreloads(t, nodes)
	})
}

func TestInvalidPreloadsAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := newNetwork(t, 1, nil)
		defer net.stop()
		nodes, op := withDisks(t, net), received("m")
		commit(t, nodes[0], 1, op, cluster.Committed)
		valid := cachesync.PreloadHeader{
			ID: 1, Term: term(1, "a"), MessageID: "m", Size: 20, Excerpt: logentry.NewExcerpt(op.Payload[2:], 3, 2), Previous: nodes[0].State().Position,
		}
		for name, change := range map[string]func(*cachesync.PreloadHeader){
			"another term":            func(h *cachesync.PreloadHeader) { h.Term.Number++ },
			"another position":        func(h *cachesync.PreloadHeader) { h.Previous.Index++ },
			"another checksum":        func(h *cachesync.PreloadHeader) { h.Excerpt.Checksum++ },
			"too large":               func(h *cachesync.PreloadHeader) { h.Size = ledger.MaxPayload + 1 },
			"outside the new payload": func(h *cachesync.PreloadHeader) { h.Excerpt.At = 1<<32 - 1 },
			"outside the old payload": func(h *cachesync.PreloadHeader) { h.Excerpt.From = 1<<32 - 1 },
		} {
			header := valid
			change(&header)
			if _, err := nodes[1].AcceptPreload(header, bytes.NewReader(make([]byte, 10))); err == nil {
				t.Errorf("%s: accepted", name)
			}
		}
		if _, err := nodes[1].AcceptPreload(valid, bytes.NewReader(make([]byte, 9))); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("a short body: %v", err)
		}
		release, err := nodes[1].AcceptPreload(valid, bytes.NewReader(make([]byte, 10)))
		if err != nil {
			t.Fatal(err)
		}
		release()
		expectNoPreloads(t, nodes)
	})
}
