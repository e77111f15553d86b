package store_test

import (
	"bytes"
	"errors"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/understudy-ha/understudy/internal/cluster"
)

// abandonedPayload is preloaded and never committed. No other payload has its first byte.
func abandonedPayload() []byte { return bytes.Repeat([]byte{0xff}, smallFile) }

// expectNoPreloads is for a store that has just been loaded.
func expectNoPreloads(t *testing.T, fs vfs.FS) {
	t.Helper()
	names, data := contentsOf(t, fs, ".payload")
	for _, name := range names {
		if bytes.HasPrefix(abandonedPayload(), data[name]) {
			t.Fatalf("%s is left, with %d bytes of a preload", name, len(data[name]))
		}
	}
}

func (s *countedStore) preload(t *testing.T, payload []byte) (discard func()) {
	t.Helper()
	discard, err := s.Preload("0", payload)
	if err != nil {
		t.Fatal(err)
	}
	return discard
}

func TestPreloadedPayloadIsNotWrittenByItsChange(t *testing.T) {
	const size = 5 << 20
	fs := meteredFS{vfs.NewMem(), &atomic.Int64{}}
	s, received := largeStore(t, fs, 9), incompressible(size, 0)
	for _, op := range []cluster.Op{{Kind: cluster.OpReceived, Payload: received}, resultOf(received, incompressible(size, 1))} {
		before := fs.written.Load()
		discard := s.preload(t, op.Payload)
		preloaded := fs.written.Swap(0) - before
		s.write(t, 1, op)
		discard()
		if committed := fs.written.Load(); preloaded > size+size/50 || committed > size/50 {
			t.Errorf("for %d new bytes, the preload has written %d, and the change %d", size, preloaded, committed)
		}
		s.restart(t)
		s.UseFormat(9)
	}
}

func TestUnusedPreloadsLeaveNoFile(t *testing.T) {
	const size = 2 << 20
	s, received := largeStore(t, vfs.NewMem(), 9), incompressible(size, 0)
	discardOther := s.preload(t, incompressible(size, 1))
	s.write(t, 1, cluster.Op{Kind: cluster.OpReceived, Payload: received})
	result := resultOf(received, incompressible(size, 2))
	discardResult := s.preload(t, result.Payload)
	s.write(t, 1, cluster.Op{Kind: cluster.OpStepped, Step: "s", Payload: incompressible(size, 3)}) // removes the file of the original
	s.write(t, 1, result)
	discardOther()
	discardResult()
	if files, _ := contentsOf(t, s.fs, ".payload"); len(files) != 1 {
		t.Errorf("one message has the files %q", files)
	}
	s.restart(t)
}

func TestNoPreloadBeforeFormat9(t *testing.T) {
	s := largeStore(t, vfs.NewMem(), 8)
	defer s.preload(t, make([]byte, 2<<20))()
	if files, _ := contentsOf(t, s.fs, ".payload"); len(files) > 0 {
		t.Errorf("there are the files %q", files)
	}
}

func TestFailedPreloadLeavesTheStoreUsable(t *testing.T) {
	for _, failure := range []error{syscall.ENOSPC, syscall.EIO} {
		for _, kind := range []errorfs.OpKind{errorfs.OpCreate, errorfs.OpFileWrite, errorfs.OpFileSync} {
			var failed atomic.Bool
			s := largeStore(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == kind && strings.HasSuffix(op.Path, ".payload") && !failed.Swap(true) {
					return failure
				}
				return nil
			})), 9)
			payload := make([]byte, 2<<20)
			_, err := s.Preload("0", payload)
			if files, _ := contentsOf(t, s.fs, ".payload"); !errors.Is(err, failure) || len(files) > 0 || s.Fault() != nil {
				t.Errorf("%v of %v: got %v, the files %q and the fault %v", failure, kind, err, files, s.Fault())
			}
			s.write(t, 1, cluster.Op{Kind: cluster.OpReceived, Payload: payload})
			s.restart(t)
		}
	}
}
