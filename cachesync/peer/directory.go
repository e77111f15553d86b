package peer

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/internal/clusterproto"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// maxPeers limits the memory that announcements from untrusted senders can consume.
const maxPeers = 64

// directory tracks the peers that are believed to be alive, and keeps a gRPC connection open to each: a new master has no time to dial, and
// a refused connection shows immediately that a peer has exited.
type directory struct {
	changed chan struct{}
	watches sync.WaitGroup
	dial    func(address string) (*grpc.ClientConn, error)

	mu      sync.Mutex // guards what follows and the remotes
	closed  bool
	remotes map[string]*remote
	dropped map[dropCause]uint64
	// left is the set of nodes that have announced their shutdown.
	left map[string]bool
}

// remote is one process of one peer.
type remote struct {
	id, boot, address string
	conn              *grpc.ClientConn
	heard             time.Time
	setReport         cachesync.Word // the peer's latest status report
	asked             time.Time      // when that report was requested
	ready             bool           // the connection is established
	// stalledHandshakes counts the TLS handshakes in a row that have timed out on an established connection.
	stalledHandshakes atomic.Int32
}

func newDirectory(dial func(address string) (*grpc.ClientConn, error)) *directory {
	return &directory{
		dial:    dial,
		changed: make(chan struct{}, 1),
		remotes: make(map[string]*remote),
		dropped: make(map[dropCause]uint64),
		left:    make(map[string]bool),
	}
}

func (d *directory) notify() {
	select {
	case d.changed <- struct{}{}:
	default:
	}
}

func (d *directory) known() []cachesync.Peer {
	d.mu.Lock()
	defer d.mu.Unlock()
	peers := make([]cachesync.Peer, 0, len(d.remotes))
	for _, r := range d.remotes {
		peers = append(peers, cachesync.Peer{ID: r.id, Address: r.address, Connected: r.ready, Word: r.setReport, Asked: r.asked})
	}
	slices.SortFunc(peers, func(a, b cachesync.Peer) int { return strings.Compare(a.ID, b.ID) })
	return peers
}

// find returns the peer with this id. The error wraps cachesync.ErrGone if the peer has announced its shutdown.
func (d *directory) find(id string) (*remote, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.remotes[id]
	switch {
	case r != nil:
		return r, nil
	case d.left[id]:
		return nil, fmt.Errorf("peer %s has said goodbye: %w", id, cachesync.ErrGone)
	}
	return nil, fmt.Errorf("peer %s is not known", id)
}

func (d *directory) drop(cause dropCause) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.dropped[cause]++
}

func (d *directory) drops() map[string]uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	counts := make(map[string]uint64, len(d.dropped))
	for cause, n := range d.dropped {
		counts[string(cause)] = n
	}
	return counts
}

// heard records an announcement, and keeps a connection to its sender open until ctx ends. asked is when this node sent the request that
// the announcement answers. If it is zero, a known peer's Word is not updated, because the announcement may have been delayed in a buffer.
// stale is how long a connected process must be silent before another process with the same node id may replace it.
func (d *directory) heard(ctx context.Context, a *mirrorv1.Announcement, asked, now time.Time, stale time.Duration) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return nil
	}
	r := d.remotes[a.NodeId]
	same := r != nil && r.boot == a.BootId && r.address == a.Address
	switch {
	case a.Leaving:
		if same {
			if len(d.left) >= maxPeers {
				clear(d.left)
			}
			d.left[r.id] = true
			d.removeLocked(r)
		}
		return nil
	case same:
		r.heard = now
		if r.asked.Before(asked) {
			r.setReport, r.asked = setReportOf(a), asked
		}
		return nil
	case r != nil && r.boot != a.BootId && r.ready && now.Sub(r.heard) < stale:
		if r.address == a.Address { // the node has restarted, and the connection has reached its new process before this announcement
			return nil
		}
		return dropf(dropDuplicate, "node id %s is used at %s and at %s: give one of them another node.id", a.NodeId, r.address, a.Address)
	case r == nil && len(d.remotes) >= maxPeers:
		return dropf(dropCrowd, "node %s is one too many: %d peers are known", a.NodeId, maxPeers)
	}
	added := &remote{id: a.NodeId, boot: a.BootId, address: a.Address, heard: now, setReport: setReportOf(a), asked: asked}
	var err error
	if added.conn, err = d.dial(a.Address); err != nil {
		return dropf(dropBroken, "address %q of node %s: %v", a.Address, a.NodeId, err)
	}
	if r != nil {
		d.removeLocked(r)
	}
	r = added
	d.remotes[r.id] = r
	delete(d.left, r.id)
	d.watches.Go(func() { d.keepWarm(ctx, r) })
	d.notify()
	return nil
}

// setReportOf extracts the sender's status report from an announcement.
func setReportOf(a *mirrorv1.Announcement) cachesync.Word {
	return cachesync.Word{Term: clusterproto.ToTerm(a.SetTerm), Version: a.SetVersion, Attached: a.Attached}
}

// keepWarm keeps the connection established and r.ready up to date, until the connection is closed or ctx ends.
func (d *directory) keepWarm(ctx context.Context, r *remote) {
	for changed := true; changed; {
		state := r.conn.GetState()
		d.mu.Lock()
		r.ready = state == connectivity.Ready
		d.mu.Unlock()
		switch state {
		case connectivity.Shutdown:
			return
		case connectivity.Idle:
			r.conn.Connect()
		}
		changed = r.conn.WaitForStateChange(ctx, state)
	}
}

// forget removes the peers that have been silent for too long and have no connection either.
func (d *directory) forget(now time.Time, after time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, r := range d.remotes {
		if !r.ready && now.Sub(r.heard) >= after {
			d.removeLocked(r)
		}
	}
}

func (d *directory) removeLocked(r *remote) {
	delete(d.remotes, r.id)
	_ = r.conn.Close() // it only fails if it was closed before
	d.notify()
}

// close removes all peers and waits for the watches.
func (d *directory) close() {
	d.mu.Lock()
	d.closed = true
	for _, r := range d.remotes {
		d.removeLocked(r)
	}
	d.mu.Unlock()
	d.watches.Wait()
}
