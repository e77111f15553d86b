package failover_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/failover"
	"github.com/understudy-ha/understudy/failover/election"
	"github.com/understudy-ha/understudy/failover/memnet"
	"github.com/understudy-ha/understudy/failover/wire"
	failoverv1 "github.com/understudy-ha/understudy/proto/gen/understudy/failover/v1"
)

func withKeys(keys ...byte) func(*failover.Config) {
	return func(cfg *failover.Config) {
		for _, b := range keys {
			cfg.Keys = append(cfg.Keys, [32]byte{0: b})
		}
	}
}

// TestKeys: nodes that share a key are one cluster, whichever of two seals; who has none of them is nobody, and is
// counted.
func TestKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		a := joinSet(t, network, "a", &memoryStore{}, &lines{}, nil, withKeys(1))
		b := joinSet(t, network, "b", &memoryStore{}, &lines{}, nil, withKeys(1, 2))
		c := joinSet(t, network, "c", &memoryStore{}, &lines{}, nil, withKeys(2, 1))
		pass(2 * delay)
		if c.role() != election.Standby && c.role() != election.Master {
			t.Errorf("c is %v", c.role())
		}
		plain := join(t, network, "plain", &memoryStore{}, &lines{})
		joinSet(t, network, "stranger", &memoryStore{}, &lines{}, nil, withKeys(9))
		pass(10 * delay)
		status, err := b.Status(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if len(status.Peers) != 2 || status.Dropped["unsealed"] == 0 || status.Dropped["unknown-key"] == 0 {
			t.Errorf("b hears %v, and has dropped %v", status.Peers, status.Dropped)
		}
		if status, err := a.Status(t.Context()); err != nil || status.Dropped["unknown-key"] == 0 {
			t.Errorf("a has not got the second key yet, and has dropped %v, %v", status.Dropped, err)
		}
		// Both sides say so, and once: else nobody looks for the key when there are two masters.
		for m, times := range map[*member]int{a: 2, b: 2, plain: 1} {
			if told := strings.Count(m.log.messages(), "a sender is ignored"); told != times {
				t.Errorf("it is told %d times, want %d:\n%s", told, times, m.log.messages())
			}
		}
	})
}

func inCluster(name string) func(*failover.Config) {
	return func(cfg *failover.Config) { cfg.Cluster = name }
}

// TestOtherCluster: a mistyped name is told once, with who has it, and names that a stranger invents do not fill the log.
func TestOtherCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		a := join(t, network, "a", &memoryStore{}, &lines{})
		joinSet(t, network, "b", &memoryStore{}, &lines{}, nil, inCluster("ordres"))
		pass(10 * delay)
		told := a.log.with("another cluster is detected")
		if len(told) != 1 || !strings.Contains(told[0], "ordres") || !strings.Contains(told[0], "source=b") {
			t.Errorf("want one warning that names ordres and b, got %q", told)
		}
		stranger, err := network.Join("stranger")
		if err != nil {
			t.Fatal(err)
		}
		defer stranger.Close()
		for i := range 100 {
			datagram, err := wire.Encode(&failoverv1.Datagram{
				Cluster: fmt.Sprint("invented-", i), NodeId: "x", BootId: 1, Sequence: 1,
				Body: &failoverv1.Datagram_Presence{Presence: &failoverv1.Presence{}},
			})
			if err != nil {
				t.Fatal(err)
			}
			if err := stranger.Send(datagram); err != nil {
				t.Fatal(err)
			}
			pass(delay / 10)
		}
		status, err := a.Status(t.Context())
		if err != nil || status.Dropped["other-cluster"] < 100 {
			t.Errorf("dropped %v, %v", status.Dropped, err)
		}
		if told := a.log.with("another cluster is detected"); len(told) != 16 {
			t.Errorf("%d clusters are named, want 16", len(told))
		}
	})
}

// TestOtherClusterWithTheKey: it is counted as forged, and the log says what is more likely.
func TestOtherClusterWithTheKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		a := joinSet(t, network, "a", &memoryStore{}, &lines{}, nil, withKeys(1))
		joinSet(t, network, "b", &memoryStore{}, &lines{}, nil, func(cfg *failover.Config) {
			withKeys(1)(cfg)
			inCluster("ordres")(cfg)
		})
		pass(10 * delay)
		told := a.log.with("a sender is ignored")
		if len(told) != 1 || !strings.Contains(told[0], "cause=forged source=b") || !strings.Contains(told[0], "cluster.name differs") {
			t.Errorf("want one warning that names b and cluster.name, got %q", told)
		}
	})
}

// TestReplayedDatagram: what was recorded and sent again is dropped and counted.
func TestReplayedDatagram(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		network.SetFaults(memnet.Faults{Duplicate: 1})
		a := joinSet(t, network, "a", &memoryStore{}, &lines{}, nil, withKeys(1))
		joinSet(t, network, "b", &memoryStore{}, &lines{}, nil, withKeys(1))
		pass(10 * delay)
		if status, err := a.Status(t.Context()); err != nil || status.Dropped["replayed"] == 0 || len(status.Peers) != 1 {
			t.Errorf("%+v, %v", status, err)
		}
	})
}

// TestRecordingOfAnEarlierLife: it is known for what it is even by a node that was started after it, and has not heard
// its sender since.
func TestRecordingOfAnEarlierLife(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		attacker, err := network.Join("attacker")
		if err != nil {
			t.Fatal(err)
		}
		defer attacker.Close()
		storeA, storeB := &memoryStore{}, &memoryStore{}
		a := joinSet(t, network, "a", storeA, &lines{}, nil, withKeys(1))
		pass(2 * delay)
		recording := (<-attacker.Packets()).Data // Of a, which is alone.
		stop := func(m *member) {
			if err := m.stop(); err != nil {
				t.Fatal(err)
			}
		}
		stop(a)
		b := joinSet(t, network, "b", storeB, &lines{}, nil, withKeys(1))
		a = joinSet(t, network, "a", storeA, &lines{}, nil, withKeys(1))
		pass(2 * delay)
		stop(a)
		stop(b)
		b = joinSet(t, network, "b", storeB, &lines{}, nil, withKeys(1))
		pass(delay)
		if err := attacker.Send(recording); err != nil {
			t.Fatal(err)
		}
		pass(delay)
		status, err := b.Status(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if status.Dropped["old-boot"] != 1 || status.Received != 0 {
			t.Errorf("dropped %v, received %d", status.Dropped, status.Received)
		}
	})
}

// strangers is a transport that brings what a test puts in, and nothing else.
type strangers chan failover.Packet

func (s strangers) Send([]byte) error               { return nil }
func (s strangers) Packets() <-chan failover.Packet { return s }
func (s strangers) Close() error                    { return nil }

// TestForgeriesCostLittle: a node refuses what anybody can send without memory, and without a look at the clock, which takes
// longer than the refusal: else a flood keeps it from what the other nodes say.
func TestForgeriesCostLittle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := failover.DefaultConfig()
		cfg.NodeID, cfg.Cluster, cfg.Evidence = "a", "orders", false
		withKeys(1)(&cfg)
		packets, begun, looks := make(strangers), time.Now(), atomic.Int64{}
		clock := func() time.Duration {
			looks.Add(1)
			return time.Since(begun)
		}
		node, err := failover.NewNode(cfg, packets, &memoryStore{}, slog.New(slog.NewTextHandler(io.Discard, nil)), clock, nil)
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { _ = node.Run(ctx) })
		defer running.Wait()
		defer cancel()

		other, err := wire.NewCodec("payments", cfg.Keys)
		if err != nil {
			t.Fatal(err)
		}
		forged, err := other.Encode(&failoverv1.Datagram{
			Cluster: "payments", NodeId: "x", BootId: 1, Sequence: 1,
			Body: &failoverv1.Datagram_Presence{Presence: &failoverv1.Presence{}},
		})
		if err != nil {
			t.Fatal(err)
		}
		packets <- failover.Packet{Data: forged} // It is warned of.
		synctest.Wait()
		before := looks.Load()
		if allocations := testing.AllocsPerRun(100, func() { packets <- failover.Packet{Data: forged} }); allocations != 0 {
			t.Errorf("%v allocations for each", allocations)
		}
		if got := looks.Load() - before; got != 0 {
			t.Errorf("it has looked %d times at the clock", got)
		}
		if status, err := node.Status(ctx); err != nil || status.Dropped["forged"] != 102 {
			t.Errorf("dropped %v, %v", status.Dropped, err)
		}
	})
}
