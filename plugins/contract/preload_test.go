package contract_test

import (
	"bytes"
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-plugin"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/understudy-ha/understudy/plugins/contract"
)

// serveLarge serves a mirror with the limits of a real plugin. The server of contracttest.Pair refuses requests of more than 4 MiB.
func serveLarge(t *testing.T, m contract.CacheSync) contract.CacheSync {
	t.Helper()
	set, setErr := contract.Plugin{Name: "fake", CacheSync: m}.Set()
	listener, listenErr := net.Listen("tcp", "127.0.0.1:0")
	if err := errors.Join(setErr, listenErr); err != nil {
		t.Fatal(err)
	}
	server := contract.NewGRPCServer(nil)
	registerErr := set[contract.ProtocolVersion][contract.ServiceCacheSync].(plugin.GRPCPlugin).GRPCServer(nil, server)
	conn, dialErr := grpc.NewClient(listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	if err := errors.Join(registerErr, dialErr); err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) })
	client := contract.NewCacheSyncClient(t.Context(), conn, "fake")
	t.Cleanup(func() {
		client.Close()
		_ = conn.Close()
		server.Stop()
		serving.Wait()
	})
	return client
}

// preloadingMirror blocks each preload until proceed is closed, or the host gives up.
type preloadingMirror struct {
	*scriptedMirror
	preloaded, committed chan contract.Op
	proceed, released    chan struct{}
}

func newPreloadingMirror(t *testing.T) (*preloadingMirror, contract.CacheSync) {
	t.Helper()
	m := &preloadingMirror{
		preloaded: make(chan contract.Op, 1), committed: make(chan contract.Op, 3), proceed: make(chan struct{}), released: make(chan struct{}),
	}
	m.scriptedMirror = &scriptedMirror{onCommit: func(_ contract.Term, op contract.Op, _ bool, settle func(contract.CommitResult, error)) {
		m.committed <- op
		settle(contract.Committed, nil)
	}}
	return m, serveLarge(t, m)
}

func (m *preloadingMirror) Preload(ctx context.Context, _ contract.Term, op contract.Op) (release func()) {
	m.preloaded <- op
	select {
	case <-m.proceed:
	case <-ctx.Done():
	}
	return func() { close(m.released) }
}

func largeOp() contract.Op {
	large := op("large")
	large.Payload = bytes.Repeat([]byte("a line\n"), 700_000)
	return large
}

func TestSmallCommitPassesAPreload(t *testing.T) {
	m, client := newPreloadingMirror(t)
	large := largeOp()
	go func() {
		client.Commit(t.Context(), term, large, true, nil)
		client.Commit(t.Context(), term, op("after"), true, nil)
	}()
	preloaded := <-m.preloaded
	settled := newSettlements(t)
	client.Commit(t.Context(), term, op("small"), false, settled.of("small"))
	if o := settled.wait()["small"]; o.result != contract.Committed {
		t.Fatalf("%+v", o)
	}
	close(m.proceed)
	first, second, third := <-m.committed, <-m.committed, <-m.committed
	if first.MessageID != "small" || second.MessageID != "large" || third.MessageID != "after" {
		t.Fatalf("the order is %s, %s, %s", first.MessageID, second.MessageID, third.MessageID)
	}
	if preloaded.MessageID != "large" || !bytes.Equal(second.Payload, large.Payload) || &second.Payload[0] != &preloaded.Payload[0] {
		t.Error("the commit does not have the preloaded payload")
	}
	<-m.released
}

func TestAbandonedPreloadIsReleased(t *testing.T) {
	m, client := newPreloadingMirror(t)
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		<-m.preloaded
		cancel()
	}()
	settled := newSettlements(t)
	client.Commit(ctx, term, largeOp(), false, settled.of("large"))
	<-m.released
	if o := settled.wait()["large"]; o.result != contract.Committed || !bytes.Equal((<-m.committed).Payload, largeOp().Payload) {
		t.Errorf("the change has not carried its payload: %+v", o)
	}
}

// stalledMirror preloads at once, and leaves it to the test to settle the changes.
type stalledMirror struct {
	*scriptedMirror
	preloads atomic.Int64
}

func (m *stalledMirror) Preload(context.Context, contract.Term, contract.Op) (release func()) {
	m.preloads.Add(1)
	return func() {}
}

func TestPreloadsAreBoundedUntilTheirChangesAreSettled(t *testing.T) {
	unsettled := make(chan func(contract.CommitResult, error), 3)
	m := &stalledMirror{scriptedMirror: &scriptedMirror{
		onCommit: func(_ contract.Term, _ contract.Op, _ bool, settle func(contract.CommitResult, error)) {
			unsettled <- settle
		},
	}}
	client, large := serveLarge(t, m), op("large")
	large.Payload = make([]byte, contract.MaxPayload/2+1)
	client.Commit(t.Context(), term, large, true, nil)
	settleFirst := <-unsettled

	var second sync.WaitGroup
	second.Go(func() { client.Commit(t.Context(), term, large, true, nil) })
	select {
	case <-unsettled:
		t.Errorf("the plugin keeps two payloads of %d bytes", len(large.Payload))
	case <-time.After(500 * time.Millisecond):
	}
	settleFirst(contract.Committed, nil)
	second.Wait()
	if preloads := m.preloads.Load(); preloads != 2 {
		t.Errorf("%d of 2 payloads were preloaded", preloads)
	}
}

func TestLargePayloadsReachAMirrorWithoutPreloads(t *testing.T) {
	client := serveLarge(t, &scriptedMirror{onCommit: func(_ contract.Term, op contract.Op, _ bool, settle func(contract.CommitResult, error)) {
		if !bytes.Equal(op.Payload, largeOp().Payload) {
			t.Errorf("a payload of %d bytes has arrived", len(op.Payload))
		}
		settle(contract.Committed, nil)
	}})
	settled := newSettlements(t)
	for _, id := range []string{"first", "second"} {
		client.Commit(t.Context(), term, largeOp(), false, settled.of(id))
	}
	for id, o := range settled.wait() {
		if o.result != contract.Committed {
			t.Errorf("%s: %+v", id, o)
		}
	}
}
