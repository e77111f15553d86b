package contract_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/hashicorp/go-plugin"
	"google.golang.org/grpc"

	"github.com/understudy-ha/understudy/plugins/contract"
	cachesyncv1 "github.com/understudy-ha/understudy/proto/gen/understudy/cachesync/v1"
)

// serveMirror returns a connection to a mirror, and a function that ends the plugin.
func serveMirror(t *testing.T, m *scriptedMirror) (conn *grpc.ClientConn, end func()) {
	t.Helper()
	set, err := contract.Plugin{Name: "fake", CacheSync: m}.Set()
	if err != nil {
		t.Fatal(err)
	}
	client, server := plugin.TestPluginGRPCConn(t, false, set[contract.ProtocolVersion])
	return client.Conn, func() {
		_ = client.Close()
		<-server.DoneCh
	}
}

func overSocket(t *testing.T, conn *grpc.ClientConn) *contract.CacheSyncClient {
	t.Helper()
	client := contract.NewCacheSyncClient(t.Context(), conn, "fake")
	t.Cleanup(client.Close)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if _, err := client.Configure(ctx, contract.MirrorConfig{}); err != nil || !client.UsesSocket() {
		t.Fatalf("no socket after Configure: %v", err)
	}
	return client
}

func TestSocketCarriesPayloadsOfEverySize(t *testing.T) {
	payload := bytes.Repeat([]byte("0123456789abcdef"), contract.MaxPayload/16)
	conn, end := serveMirror(t, &scriptedMirror{onCommit: func(_ contract.Term, op contract.Op, _ bool, settle func(contract.CommitResult, error)) {
		if op.MessageID != name(len(op.Payload)) || !bytes.HasPrefix(payload, op.Payload) {
			t.Errorf("the payload of %s bytes has changed", op.MessageID)
		}
		settle(contract.Committed, nil)
	}})
	defer end()
	m, settled := overSocket(t, conn), newSettlements(t)
	for _, size := range []int{0, 100, 64 << 10, 1 << 20, contract.MaxPayload} {
		o := op(name(size))
		o.Payload = payload[:size]
		m.Commit(t.Context(), term, o, false, settled.of(o.MessageID))
	}
	for id, o := range settled.wait() {
		if o.result != contract.Committed || o.err != nil {
			t.Errorf("%s: %+v", id, o)
		}
	}
	if !m.UsesSocket() {
		t.Error("the socket has ended")
	}
}

func TestSocketEndsWithThePlugin(t *testing.T) {
	arrived := make(chan struct{})
	conn, end := serveMirror(t, &scriptedMirror{onCommit: func(contract.Term, contract.Op, bool, func(contract.CommitResult, error)) { close(arrived) }})
	m, settled := overSocket(t, conn), newSettlements(t)
	m.Commit(t.Context(), term, op("open"), false, settled.of("open"))
	<-arrived
	end()
	m.Commit(t.Context(), term, op("late"), false, settled.of("late"))
	for id, o := range settled.wait() {
		if o.err == nil || o.result != 0 || !strings.Contains(o.err.Error(), "plugin fake: commit") {
			t.Errorf("%s: %+v, want an error", id, o)
		}
	}
}

// Each small message takes much more of the socket's buffer than it has bytes.
func TestPluginThatDoesNotReadBlocksNoCaller(t *testing.T) {
	room := make(chan struct{})
	conn, end := serveMirror(t, &scriptedMirror{onCommit: func(_ contract.Term, _ contract.Op, _ bool, settle func(contract.CommitResult, error)) {
		<-room
		settle(contract.Committed, nil)
	}})
	defer end()
	m, settled := overSocket(t, conn), newSettlements(t)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for i := range 2000 {
		m.Commit(ended, term, op(name(i)), false, settled.of(name(i)))
	}
	close(room)
	for id, o := range settled.wait() {
		if o.result != contract.Committed && !errors.Is(o.err, context.Canceled) {
			t.Errorf("%s: %+v", id, o)
		}
	}
}

func TestSocketNeedsTheSecret(t *testing.T) {
	conn, end := serveMirror(t, &scriptedMirror{})
	defer end()
	call, err := cachesyncv1.NewCacheSyncServiceClient(conn).CommitSocket(t.Context(), &cachesyncv1.CommitSocketRequest{})
	if err != nil {
		t.Fatal(err)
	}
	offer, err := call.Recv()
	if err != nil {
		t.Fatal(err)
	}
	stranger, err := (&net.Dialer{}).DialContext(t.Context(), "unix", offer.GetAddress())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = stranger.Close() }()
	if _, err := io.WriteString(stranger, rand.Text()); err != nil {
		t.Fatal(err)
	}
	if _, err := call.Recv(); err == nil || !strings.Contains(err.Error(), "other than the host") {
		t.Errorf("the call continues with %v", err)
	}
	if _, err := stranger.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the connection is not closed: %v", err)
	}
}
