package peer_test

import (
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/cachesync/peer"
)

// unicast is a network without multicast: nobody has datagrams.
type unicast struct{}

func (unicast) join() peer.Datagrams { return nil }

// introduce tells each node where the others are.
func introduce(nodes ...*node) {
	for _, n := range nodes {
		var others []string
		for _, other := range nodes {
			if other != n {
				others = append(others, other.hub.Address())
			}
		}
		n.hub.Learn(others)
	}
}

// TestMirrorWithoutMulticast: nodes that are told of each other mirror as others do, hear a goodbye, and find who comes back
// at another address.
func TestMirrorWithoutMulticast(t *testing.T) {
	patient := func(c *peer.Config, m *cachesync.Config) {
		with("a")(c, m)
		c.Forget = time.Hour
	}
	one, two, three := startNode(t, unicast{}, "one", patient), startNode(t, unicast{}, "two", patient), startNode(t, unicast{}, "three", patient)
	introduce(one, two, three)
	for _, n := range []*node{one, two, three} {
		awaitPeers(t, n, 2)
	}
	lead(t, one, 1)
	await(t, two, "in sync", inSync)
	await(t, three, "in sync", inSync)
	two.stop()
	awaitPeers(t, one, 1)
	two = startNode(t, unicast{}, "two", patient)
	introduce(one, two, three)
	await(t, two, "in sync again", inSync)
}

// lines are what is logged.
type lines chan string

func (l lines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

// TestUnreachableIsSaid: once, with what to do, and it keeps nobody from the others.
func TestUnreachableIsSaid(t *testing.T) {
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if err := closed.Close(); err != nil {
		t.Fatal(err)
	}
	log := make(lines, 2*peer.Attempts)
	config := peer.DefaultConfig()
	config.NodeID, config.Cluster, config.BootID, config.Listen = "one", "test", "1", "127.0.0.1:0"
	hub, err := peer.Listen(config, nil, slog.New(slog.NewTextHandler(log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	visits := peer.VisitsOf(hub)
	hub.Learn([]string{closed.Addr().String()})
	for i := range 2 * peer.Attempts {
		if err := visits.Send(fmt.Append(nil, "letter ", i)); err != nil {
			t.Fatal(err)
		}
	}
	said := <-log
	for range 2 {
		if err := hub.Close(); err != nil { // which waits a moment for the other letters
			t.Error(err)
		}
	}
	for len(log) > 0 {
		said += <-log
	}
	if n := strings.Count(said, "cachesync.listen"); n != 1 {
		t.Errorf("said %d times:\n%s", n, said)
	}
	if visits.Send(nil) == nil {
		t.Error("sent after the end")
	}
	hub.Learn([]string{closed.Addr().String()}) // goleak would find who is still told
}
