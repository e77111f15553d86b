package peer

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

const (
	// maxLetters is the capacity of each peer's send queue, which drops its oldest announcement when full, and of the receive queue.
	maxLetters = 16
	// attempts is the number of failed deliveries to a peer that was never reached after which a warning is logged.
	attempts = 3
	// visit is the timeout of one delivery. farewell is how long Close waits for the last deliveries.
	visit    = 2 * time.Second
	farewell = 250 * time.Millisecond
)

// visits implements Datagrams for a network without multicast. It sends each announcement by gRPC to the mirror port of every configured or
// learned peer.
type visits struct {
	log     *slog.Logger
	dial    func(address string) (*grpc.ClientConn, error)
	packets chan []byte
	life    context.Context
	end     context.CancelFunc
	running sync.WaitGroup

	mu    sync.Mutex // guards what follows
	hosts map[string]*host
	last  []byte // the last announcement, sent to each newly learned host; nil after Close
}

// host is one destination of announcements.
type host struct {
	address string
	conn    *grpc.ClientConn
	letters chan []byte // the send queue; closed when the host is removed
}

func newVisits(log *slog.Logger) *visits {
	v := &visits{log: log, packets: make(chan []byte, maxLetters), hosts: make(map[string]*host), last: []byte{}}
	v.life, v.end = context.WithCancel(context.Background())
	return v
}

// learn replaces the set of peer addresses.
func (v *visits) learn(addresses []string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for address, h := range v.hosts {
		if !slices.Contains(addresses, address) {
			close(h.letters)
			delete(v.hosts, address)
		}
	}
	for _, address := range addresses {
		if v.last == nil || v.hosts[address] != nil || len(v.hosts) >= maxPeers {
			continue
		}
		conn, err := v.dial(address)
		if err != nil {
			v.log.Warn("mirror: the address of another node makes no sense", "address", address, "error", err)
			continue
		}
		h := &host{address: address, conn: conn, letters: make(chan []byte, maxLetters)}
		v.hosts[address] = h
		if len(v.last) > 0 {
			h.letters <- v.last
		}
		v.running.Go(func() { v.deliver(h) })
	}
}

// deliver sends announcements to one peer until its queue is closed.
func (v *visits) deliver(to *host) {
	defer to.conn.Close()
	client := mirrorv1.NewPeerServiceClient(to.conn)
	met, failed := false, 0
	for letter := range to.letters {
		ctx, cancel := context.WithTimeout(v.life, visit)
		_, err := client.Announce(ctx, &mirrorv1.AnnounceRequest{Datagram: letter})
		cancel()
		if err == nil {
			met = true
			continue
		}
		// Do not warn at the first failure: the election may still list a node that has just stopped.
		if failed++; !met && failed == attempts && v.life.Err() == nil {
			v.log.Warn("mirror: another node cannot be reached; if it runs, does a firewall stand between? Its cachesync.listen fixes the port to open",
				"address", to.address, "error", err)
		}
	}
}

// Send implements Datagrams. It is called by one goroutine at a time.
func (v *visits) Send(data []byte) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.last == nil {
		return net.ErrClosed
	}
	v.last = data
	for _, h := range v.hosts {
		if len(h.letters) == cap(h.letters) {
			select {
			case <-h.letters:
			default:
			}
		}
		h.letters <- data
	}
	return nil
}

// take queues an announcement received from another node, or drops it if the queue is full.
func (v *visits) take(data []byte) {
	select {
	case v.packets <- data:
	default:
	}
}

// Packets implements Datagrams.
func (v *visits) Packets() <-chan []byte { return v.packets }

// Close implements Datagrams. It waits briefly for the queued announcements, which include the shutdown announcement.
func (v *visits) Close() error {
	v.mu.Lock()
	v.last = nil
	for address, h := range v.hosts {
		close(h.letters)
		delete(v.hosts, address)
	}
	v.mu.Unlock()
	defer time.AfterFunc(farewell, v.end).Stop()
	v.running.Wait()
	v.end()
	return nil
}
