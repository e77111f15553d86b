package elector

import (
	"context"
	"crypto/rand"
	"log/slog"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/failover"
	"github.com/understudy-ha/understudy/plugins/contract"
	"github.com/understudy-ha/understudy/plugins/lease"
)

// campaign is a node's part in the election while the plugin runs. It feeds a lease.Machine and executes its steps:
//   - requests.go reads and writes the role's key.
//   - keys.go watches all keys of the cluster, and writes the node's own key.
//   - host.go receives the host's reports; role.go and status.go answer the host.
//   - evidence.go watches the master's process.
type campaign struct {
	names
	settings
	log    *slog.Logger
	clock  failover.Clock
	bucket Bucket
	// began is the reading of clock at the start.
	began time.Duration
	// wakeLease wakes runLease, wakeAnnounce wakes announce; both have capacity 1.
	wakeLease, wakeAnnounce chan struct{}

	mu        sync.Mutex // guards the fields below
	machine   *lease.Machine
	host      hostState
	peers     directory
	forms     peerForms
	twin      twin
	holder    holderWatch
	lastSet   seenSet
	fault     serverFault
	published publishedRole
}

// names identifies a campaign and its keys.
type names struct {
	// node is the node's id; session distinguishes this process from all others.
	node, session string
	// started is when this process joined the election, in Unix nanoseconds.
	started int64
	// prefix begins all keys of the cluster.
	prefix string
	// servers is Engine.Servers.
	servers string
}

// newCampaign returns a campaign without a bucket.
func newCampaign(premain contract.Premain, e Engine, set settings, log *slog.Logger, clock failover.Clock) *campaign {
	n := names{node: premain.NodeID, session: rand.Text(), started: time.Now().UnixNano(), prefix: keyOf(premain.Cluster) + ".", servers: e.Servers}
	c := &campaign{
		names: n, settings: set, log: log, clock: clock, began: clock(), wakeLease: make(chan struct{}, 1), wakeAnnounce: make(chan struct{}, 1),
		machine: lease.New(set.timing, n.node, n.session), host: hostState{digest: premain.AdapterDigest}, peers: directory{}, forms: peerForms{},
		published: publishedRole{since: clock(), changed: make(chan struct{})},
	}
	if set.evidence {
		c.holder.watcher = c.newWatcher(premain.Cluster, e.Dial)
	}
	return c
}

// run takes part in the election until ctx ends.
func (c *campaign) run(ctx context.Context) {
	var parts sync.WaitGroup
	parts.Go(func() { c.watchKeys(ctx) })
	parts.Go(func() { c.announce(ctx) })
	if c.holder.watcher != nil {
		parts.Go(func() { c.holder.watcher.Run(ctx) })
		parts.Go(func() { c.collectEvidence(ctx) })
	}
	c.runLease(ctx)
	parts.Wait()
}

// termOf returns this node's term with the given number; the zero Term for 0.
func (n names) termOf(number uint64) contract.Term {
	if number == 0 {
		return contract.Term{}
	}
	return contract.Term{Number: number, Node: n.node}
}

func wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default: // a wake-up is already pending
	}
}
