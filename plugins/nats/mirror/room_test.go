package mirror

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"

	natsserver "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/plugins/nats/natstest"
	"github.com/understudy-ha/understudy/plugins/nats/streamlog"
)

const streamName, streamSubject = "understudy_mirror_v1_orders", "understudy.mirror.v1.orders"

// limit is the room in the tests of this file, and order the content of their messages.
const limit = 2 << 20

var order = bytes.Repeat([]byte("order"), 4<<10)

func startSmall(t *testing.T, change ...func(*natsserver.Options)) (s *natstest.Server, properties []string) {
	t.Helper()
	s = natstest.Start(t, append(change, func(o *natsserver.Options) { o.MaxPayload = 32 << 10 })...)
	return s, []string{"nats.url=" + s.URL(), "nats.replicas=1", "failover.delay=400"}
}

// pass takes messages from start to end.
func (n *node) pass(prefix string, count int) {
	n.t.Helper()
	for i := range count {
		id := fmt.Sprint(prefix, i)
		await(n.t, "there is room", func() error {
			_, err := n.begin(contract.OpReceived, id, order)()
			return err
		})
		n.commit(contract.OpDone, id, nil)
	}
}

// wantKept requires a new node to find the messages kept-0, kept-1 and so on in the stream, and nothing else.
func wantKept(t *testing.T, properties []string, count int) {
	t.Helper()
	lead := join(t, "fresh", connect, properties...).lead(100)
	if len(lead.Entries) != count {
		t.Fatalf("%d messages in flight, want %d", len(lead.Entries), count)
	}
	for i, e := range lead.Entries {
		if e.MessageID != fmt.Sprint("kept-", i) || !bytes.Equal(e.Payload, order) {
			t.Errorf("message %d is %s with %d bytes", i, e.MessageID, len(e.Payload))
		}
	}
}

// watched is a stream that records how it was recovered, and that stops storing before it exceeds a size.
type watched struct {
	stream
	node *node
	// purged is the sequence before which the stream is known to be purged.
	purged uint64
	// stopAt is that size; 0 for none. stopped is closed when it is reached.
	stopAt  int64
	stopped chan struct{}
	stop    sync.Once
	// refused counts the frames that found no room. emptied: all but the last message were purged.
	refused atomic.Int32
	emptied atomic.Bool
}

func (w *watched) join(t *testing.T, id string, properties []string) *node {
	t.Helper()
	w.node = join(t, id, func(c config, client string, log *slog.Logger) (_ stream, err error) {
		w.stream, err = connect(c, client, log)
		return w, err
	}, properties...)
	return w.node
}

// awaitPurge waits for the purge after a checkpoint, so that the size of the stream does not depend on timing.
func (w *watched) awaitPurge(ctx context.Context) error {
	r, needed := w.node.replica, uint64(0)
	r.mu.Lock()
	if r.writer != nil {
		needed = r.writer.Needed()
	}
	r.mu.Unlock()
	for w.purged < needed {
		found, err := w.end(ctx)
		if err != nil {
			return err
		}
		w.purged = found.First
		if found.Sequence+1 == needed {
			w.purged = needed // The writer has restarted, and purges only after its checkpoint.
		}
	}
	return nil
}

func (w *watched) store(ctx context.Context, f *streamlog.Frame) error {
	if err := w.awaitPurge(ctx); err != nil {
		return err
	}
	if w.stopAt > 0 {
		found, err := w.end(ctx)
		if err != nil {
			return err
		}
		if found.bytes > w.stopAt {
			w.stop.Do(func() { close(w.stopped) })
			return errLine
		}
	}
	err := w.stream.store(ctx, f)
	if errors.Is(err, errFull) {
		w.refused.Add(1)
	}
	return err
}

func (w *watched) discard(ctx context.Context, before uint64) error {
	if found, err := w.end(ctx); err == nil && before == found.Sequence {
		w.emptied.Store(true)
	}
	return w.stream.discard(ctx, before)
}

// TestAccountQuota: the stream stays within what other streams leave of the account's limit, so that the election can still write.
func TestAccountQuota(t *testing.T) {
	s, properties := startSmall(t)
	limits := map[string]natsserver.JetStreamAccountLimits{"": {MaxStore: limit, MaxMemory: -1, MaxStreams: -1, MaxConsumers: -1}}
	if err := s.GlobalAccount().UpdateJetStreamLimits(limits); err != nil {
		t.Fatal(err)
	}
	js := manage(t, s)
	_, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "other"})
	for i := 0; i < 50 && err == nil; i++ {
		_, err = js.Publish(t.Context(), "other", order)
	}
	if err != nil {
		t.Fatal(err)
	}
	w := &watched{}
	a := w.join(t, "a", properties)
	await(t, "the quota is known", func() error {
		_, err := w.end(t.Context())
		if _, room := w.limits(); err == nil && room == 0 {
			err = errors.New("no limit")
		}
		return err
	})
	a.lead(1)
	for i := range 12 {
		a.commit(contract.OpReceived, fmt.Sprint("kept-", i), order)
	}
	a.pass("m", 120)
	if n := w.refused.Load(); n > 0 {
		t.Errorf("the servers have refused %d frames", n)
	}
	wantKept(t, properties, 12)
}

func TestAccountRoom(t *testing.T) {
	tier := func(limit int64, used uint64) jetstream.Tier {
		return jetstream.Tier{Store: used, Limits: jetstream.AccountLimits{MaxStore: limit}}
	}
	stream := &jetstream.StreamInfo{Config: jetstream.StreamConfig{Replicas: 3}, State: jetstream.StreamState{Bytes: 1e6}}
	for name, tt := range map[string]struct {
		account jetstream.AccountInfo
		want    int64
	}{
		"no limit":      {jetstream.AccountInfo{Tier: tier(-1, 3e6)}, 0},
		"alone":         {jetstream.AccountInfo{Tier: tier(90e6, 3e6)}, 30e6},
		"other streams": {jetstream.AccountInfo{Tier: tier(90e6, 33e6)}, 20e6},
		"used up":       {jetstream.AccountInfo{Tier: tier(90e6, 99e6)}, leastQuota},
		"tiers":         {jetstream.AccountInfo{Tiers: map[string]jetstream.Tier{"R1": tier(1e6, 0), "R3": tier(90e6, 33e6)}}, 80e6},
	} {
		if got := accountRoom(&tt.account, stream); got != tt.want {
			t.Errorf("%s: %d, want %d", name, got, tt.want)
		}
	}
}

// TestHalfWrittenCheckpoint: a master dies late in a checkpoint, so that the next one does not fit. The stream is emptied only if its messages
// may not be deleted.
func TestHalfWrittenCheckpoint(t *testing.T) {
	for _, denied := range []bool{false, true} {
		t.Run(fmt.Sprint("deletion denied: ", denied), func(t *testing.T) {
			if denied && testing.Short() {
				t.Skip("waits before it empties the stream")
			}
			s, properties := startSmall(t)
			if _, err := manage(t, s).CreateStream(t.Context(), jetstream.StreamConfig{
				Name: streamName, Subjects: []string{streamSubject}, MaxBytes: limit, Discard: jetstream.DiscardNew, DenyDelete: denied,
			}); err != nil {
				t.Fatal(err)
			}
			const kept = 35
			dying := &watched{stopAt: limit * 3 / 4, stopped: make(chan struct{})}
			a := dying.join(t, "a", properties)
			a.lead(1)
			for i := range kept {
				a.commit(contract.OpReceived, fmt.Sprint("kept-", i), order)
			}
			var working sync.WaitGroup
			working.Go(func() {
				for result, i := contract.Committed, 0; result == contract.Committed; i++ {
					a.begin(contract.OpReceived, fmt.Sprint("passing-", i), order)
					result, _ = a.begin(contract.OpDone, fmt.Sprint("passing-", i), nil)()
				}
			})
			select {
			case <-dying.stopped:
			case <-within(t).Done():
				t.Error("the stream does not grow")
			}
			a.leave()
			working.Wait()

			w := &watched{}
			b := w.join(t, "b", properties)
			for _, e := range b.lead(2).Entries[kept:] {
				b.commit(contract.OpDone, e.MessageID, nil)
			}
			b.pass("m", 30)
			if w.refused.Load() == 0 || w.emptied.Load() != denied {
				t.Errorf("%d frames were refused; the stream was emptied: %v", w.refused.Load(), w.emptied.Load())
			}
			wantKept(t, properties, kept)
		})
	}
}

// TestNoRoomForTheFence: a node takes over a stream that is full to the last byte.
func TestNoRoomForTheFence(t *testing.T) {
	if testing.Short() {
		t.Skip("waits before it empties the stream")
	}
	s, properties := startSmall(t)
	a := join(t, "a", connect, properties...)
	a.lead(1)
	a.commit(contract.OpReceived, "kept-0", order)
	a.pass("m", 20)
	a.leave()
	js := manage(t, s)
	stream, err := js.Stream(t.Context(), streamName)
	if err != nil {
		t.Fatal(err)
	}
	config := stream.CachedInfo().Config
	config.MaxBytes = int64(stream.CachedInfo().State.Bytes)
	if _, err := js.UpdateStream(t.Context(), config); err != nil {
		t.Fatal(err)
	}
	b := join(t, "b", connect, properties...)
	b.lead(2)
	b.pass("n", 1)
	wantKept(t, properties, 1)
}

// TestServerLimit: the servers do not announce their own limit. The master reaches it, and stays below it from then on.
func TestServerLimit(t *testing.T) {
	if testing.Short() {
		t.Skip("waits before it empties the stream")
	}
	_, properties := startSmall(t, func(o *natsserver.Options) { o.JetStreamMaxStore, o.JetStreamMaxMemory = limit, limit })
	w := &watched{}
	a := w.join(t, "a", properties)
	a.lead(1)
	a.commit(contract.OpReceived, "kept-0", order)
	a.pass("m", 120)
	first := w.refused.Load()
	a.pass("n", 120)
	if all := w.refused.Load(); first == 0 || all != first {
		t.Errorf("%d frames were refused at first, and %d later", first, all-first)
	}
	wantKept(t, properties, 1)
}

// TestAccountUsedUpByOthers: purging cannot make room for a checkpoint, so the stream must keep the messages.
func TestAccountUsedUpByOthers(t *testing.T) {
	s, properties := startSmall(t)
	setLimit := func(size int64) {
		t.Helper()
		limits := map[string]natsserver.JetStreamAccountLimits{"": {MaxStore: size, MaxMemory: -1, MaxStreams: -1, MaxConsumers: -1}}
		if err := s.GlobalAccount().UpdateJetStreamLimits(limits); err != nil {
			t.Fatal(err)
		}
	}
	a := join(t, "a", connect, properties...)
	a.lead(1)
	a.commit(contract.OpReceived, "kept-0", order)
	a.pass("m", 10)
	a.leave()
	js := manage(t, s)
	_, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "other"})
	for i := 0; i < 10 && err == nil; i++ {
		_, err = js.Publish(t.Context(), "other", order)
	}
	if err != nil {
		t.Fatal(err)
	}
	setLimit(100 << 10)

	b := join(t, "b", connect, properties...)
	r := b.replica
	var found end
	await(t, "the stream is read, and the quota is known", func() error {
		if found, err = r.findEnd(t.Context()); err != nil {
			return err
		}
		if _, room := r.stream.limits(); room == 0 {
			return errors.New("no limit")
		}
		return r.readUpTo(within(t), found)
	})
	r.mu.Lock()
	r.full, r.jam = true, jam{refusals: jamRefusals} // It has lasted since the zero time.
	r.mu.Unlock()
	r.makeRoomForFence(found, errFull)
	b.leave()

	setLimit(limit)
	wantKept(t, properties, 1)
}
