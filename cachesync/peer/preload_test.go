package peer_test

import (
	"bytes"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"google.golang.org/protobuf/proto"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/cachesync/peer"
	"github.com/understudy-ha/understudy/cachesync/store"
	"github.com/understudy-ha/understudy/internal/cluster"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// gatedDisk blocks the writes of payloads until open is called.
type gatedDisk struct {
	reached chan struct{}
	open    func()
	// created counts the files of payloads. removed receives a value for each that is removed.
	created atomic.Int64
	removed chan struct{}
}

func startGated(t *testing.T, a ether, id string) (*node, *gatedDisk) {
	t.Helper()
	opened := make(chan struct{})
	disk := &gatedDisk{reached: make(chan struct{}), open: sync.OnceFunc(func() { close(opened) }), removed: make(chan struct{}, 10)}
	reach := sync.OnceFunc(func() { close(disk.reached) })
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		switch {
		case !strings.HasSuffix(op.Path, ".payload"):
		case op.Kind == errorfs.OpCreate:
			disk.created.Add(1)
		case op.Kind == errorfs.OpRemove:
			disk.removed <- struct{}{}
		case op.Kind == errorfs.OpFileWrite:
			reach()
			<-opened
		}
		return nil
	}))
	kept, err := store.Open(store.Options{Dir: "mirror", FS: fs, Patience: time.Hour, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	kept.UseFormat(9)
	t.Cleanup(func() {
		if err := kept.Close(); err != nil {
			t.Error(err)
		}
	})
	n := startStored(t, a, id, kept, func(_ *peer.Config, mirror *cachesync.Config) { mirror.LagTimeout = time.Minute })
	t.Cleanup(disk.open)
	return n, disk
}

func TestSmallCommitIsSettledWhileALargePayloadIsWritten(t *testing.T) {
	a, term := newAir(), cluster.Term{Number: 1, Node: "one"}
	master, masterDisk := startGated(t, a, "one")
	standby, standbyDisk := startGated(t, a, "two")
	awaitPeers(t, master, 1)
	if _, err := master.Lead(t.Context(), term); err != nil {
		t.Fatal(err)
	}
	await(t, master, "followed", func(s cluster.MirrorState) bool { return s.InSyncStandbys == 1 })
	mustCommit := func(op cluster.Op) {
		settled := make(chan cluster.CommitResult, 1)
		master.Commit(term, op, false, func(result cluster.CommitResult, _ error) { settled <- result })
		if result := <-settled; result != cluster.Committed || !bytes.Equal(standby.Entry(op.MessageID).Entries[0].Payload, op.Payload) {
			t.Fatalf("%v of %s is %v, or the standby has another payload", op.Kind, op.MessageID, result)
		}
	}

	large := cluster.Op{Kind: cluster.OpReceived, MessageID: "large", WorkflowID: "w", Payload: bytes.Repeat([]byte("a line\n"), 700_000)}
	preloaded := make(chan func(), 1)
	go func() { preloaded <- master.Preload(t.Context(), term, large) }()
	<-masterDisk.reached
	<-standbyDisk.reached
	mustCommit(cluster.Op{Kind: cluster.OpReceived, MessageID: "small", WorkflowID: "w", Payload: []byte("an order")})
	masterDisk.open()
	standbyDisk.open()
	release := <-preloaded
	mustCommit(large)
	release()

	result := cluster.Op{Kind: cluster.OpStepped, MessageID: "large", Step: "s"}
	result.Payload, _ = proto.Marshal(&mirrorv1.Payload{Forms: 9, Original: large.Payload, Envelope: bytes.ToUpper(large.Payload)})
	release = master.Preload(t.Context(), term, result)
	beforeCommit := standbyDisk.created.Load()
	mustCommit(result)
	release()
	if onMaster, onStandby := masterDisk.created.Load(), standbyDisk.created.Load(); beforeCommit != 2 || onMaster != 2 || onStandby != 2 {
		t.Errorf("for two payloads, the master has written %d files, and the standby %d, of which %d were preloads", onMaster, onStandby, beforeCommit)
	}

	large.MessageID = "never committed"
	master.Preload(t.Context(), term, large)()
	<-masterDisk.removed
	<-standbyDisk.removed
}
