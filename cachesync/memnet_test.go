package cachesync_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/cachesync/ledger"
	"github.com/understudy-ha/understudy/internal/cluster"
	"github.com/understudy-ha/understudy/internal/property"
)

// network carries the mirror between the nodes of a test, in order and without loss as TCP does, but late,
// and not at all across a cut. It runs inside a synctest bubble.
type network struct {
	// withoutGroups is a node that gets single operations, as over a transport that cannot carry groups. groups counts those that were sent to the others.
	withoutGroups string
	groups        atomic.Int64
	// noTails is a transport that cannot carry tails. chunks counts the parts of snapshots that were sent.
	noTails bool
	chunks  atomic.Int64
	// withoutPreloads is a node of an earlier release. preloaded counts the batches that have named a preload.
	withoutPreloads string
	preloaded       atomic.Int64
	// losesPreloads breaks the connections of some preloads soon after their acknowledgement.
	losesPreloads bool

	t      *testing.T
	config cachesync.Config
	log    func(id string) *slog.Logger

	mu     sync.Mutex // guards what follows
	random *rand.Rand
	delay  time.Duration               // of one message at most
	late   map[[2]string]time.Duration // of each message of a stream from the first to the second, besides
	nodes  map[string]*node
	cuts   map[[2]string]bool
	healed chan struct{} // closed and replaced when a cut ends
	breaks []func()      // of the streams that are open
	pulls  int
	words  map[[2]string]heard // by who has heard whom
	disks  map[string]*disk    // of the nodes that keep their table
	// stopped do not read, so that whoever sends them more than a socket holds has to wait.
	stopped map[string]bool
	// unknown is the message that no standby takes anything of, as if its build were too old for that.
	unknown string
	mutant  mutant
	// stragglers: what was on its way when a stream broke still arrives, late, and perhaps after the next stream has begun.
	stragglers bool
	straggling sync.WaitGroup // the standbys' ends of all streams
	// stalls holds up whoever has sent a batch, until what it gives is closed.
	stalls chan chan struct{}
	// recorder stands for the quorum; nil without.
	recorder cachesync.Recorder
}

// mutant is a rule that the network breaks, to see that it is noticed.
type mutant string

const (
	sound mutant = ""
	// dropRecords: standbys are not told what the in-sync set is, and acknowledge it all the same.
	dropRecords mutant = "drop the record"
	// commitEarly: a record is acknowledged before the standby has it.
	commitEarly mutant = "commit before recording"
	// neverOut: standbys believe to be in sync however long they have heard nothing.
	neverOut mutant = "forget the self-exclusion"
	// forgetDone: no id is remembered when its message is done.
	forgetDone mutant = "forget the dedupe window"
	// ackAhead: entries are acknowledged before the standby has them.
	ackAhead mutant = "acknowledge ahead"
	// noPull: a new master does not get what others have more.
	noPull mutant = "do not take from the most complete"
	// noFinished: a returning node does not say what it has finished.
	noFinished mutant = "do not say what was finished"
	// acceptOldTerm: a standby goes on to answer a master although it follows a later one.
	acceptOldTerm mutant = "acknowledge an older term"
)

// Of the voters that record in-sync sets.
const (
	// skipVoters: a set counts as recorded although nobody has it.
	skipVoters mutant = "do not ask the voters"
	// forgetSets: the voters say that they have it, and have not.
	forgetSets mutant = "the voters forget"
)

// heard is what somebody has said of its standing, and when.
type heard struct {
	word cachesync.Word
	at   time.Time
}

// node is one process of a node: what is killed does not come back, another one with the same id does.
type node struct {
	*cachesync.Replicator
	id      string
	net     *network
	store   *diskStore // nil in memory
	changed chan struct{}
	asked   atomic.Pointer[func()] // called when Known has looked
	run     context.CancelFunc     // ends Run
	ended   chan struct{}          // Run has returned
	// suspended is for how long its machine was, in nanoseconds.
	suspended atomic.Int64
	life      context.Context // of the streams
	end       context.CancelFunc
}

func newNetwork(t *testing.T, seed uint64, change func(*cachesync.Config)) *network {
	config := cachesync.ConfigFrom(property.Defaults(property.CacheSync))
	if change != nil {
		change(&config)
	}
	return &network{
		t: t, config: config, log: func(string) *slog.Logger { return slog.New(slog.DiscardHandler) },
		withoutGroups: []string{"c", "", ""}[seed%3],
		random:        rand.New(rand.NewPCG(seed, 7)), nodes: make(map[string]*node), cuts: make(map[[2]string]bool), healed: make(chan struct{}),
		words: make(map[[2]string]heard), disks: make(map[string]*disk), late: make(map[[2]string]time.Duration),
		stopped: make(map[string]bool), stalls: make(chan chan struct{}, 1),
	}
}

// start begins a process and tells the others of it.
func (n *network) start(id string) *node {
	n.t.Helper()
	config := n.config
	config.NodeID = id
	if n.mutant == neverOut && id != "a" {
		config.LagTimeout = time.Hour
	}
	p := &node{id: id, net: n, changed: make(chan struct{}, 1), ended: make(chan struct{})}
	parts := cachesync.Parts{Groups: true, Peers: p, Recorder: n.recorder, Log: n.log(id), Now: p.now}
	if d := n.disks[id]; d != nil {
		p.store = d.open(n)
		parts.Store = p.store
	}
	var err error
	if p.Replicator, err = cachesync.New(config, parts); err != nil {
		n.t.Fatal(err)
	}
	p.life, p.end = context.WithCancel(context.Background())
	running, run := context.WithCancel(context.Background())
	p.run = run
	go func() {
		defer close(p.ended)
		if err := p.Run(running); err != nil {
			n.t.Error(err)
		}
	}()
	go p.speak(running)
	n.mu.Lock()
	n.nodes[id] = p
	n.mu.Unlock()
	n.tellAll()
	return p
}

// now is the clock of a node's machine.
func (p *node) now() time.Time { return time.Now().Add(time.Duration(p.suspended.Load())) }

// gossip is how often the nodes say what their standing is.
const gossip = 50 * time.Millisecond

// speak tells everybody of this node's standing until it ends.
func (p *node) speak(ctx context.Context) {
	tick := time.NewTicker(gossip)
	defer tick.Stop()
	for {
		word, _ := p.Word()
		p.net.mu.Lock()
		for id := range p.net.nodes {
			if !p.net.cuts[pair(p.id, id)] {
				p.net.words[[2]string{id, p.id}] = heard{word, time.Now()}
			}
		}
		p.net.mu.Unlock()
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

func (n *network) tellAll() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, p := range n.nodes {
		select {
		case p.changed <- struct{}{}:
		default:
		}
	}
}

// describe says who lives and what is cut.
func (n *network) describe() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return fmt.Sprint("alive ", slices.Sorted(maps.Keys(n.nodes)), " cut ", slices.SortedFunc(maps.Keys(n.cuts), func(a, b [2]string) int {
		return strings.Compare(a[0]+a[1], b[0]+b[1])
	}))
}

// kill ends a process and waits for it. It has stopped working before its streams break.
func (n *network) kill(p *node) {
	n.mu.Lock()
	if n.nodes[p.id] == p {
		delete(n.nodes, p.id)
	}
	n.mu.Unlock()
	if p.store != nil {
		p.store.dead.Store(true) // what is not on the disk by now never will be
	}
	p.run()
	<-p.ended
	p.end()
	n.tellAll()
}

func (n *network) stop() {
	n.mu.Lock()
	nodes := make([]*node, 0, len(n.nodes))
	for _, p := range n.nodes {
		nodes = append(nodes, p)
	}
	n.mu.Unlock()
	for _, p := range nodes {
		n.kill(p)
	}
	n.straggling.Wait()
}

func pair(a, b string) [2]string {
	if a > b {
		a, b = b, a
	}
	return [2]string{a, b}
}

// cut lets nothing pass between two nodes; streams stand still, as TCP does.
func (n *network) cut(a, b string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cuts[pair(a, b)] = true
}

// slow makes each message of a stream from one node to another so late.
func (n *network) slow(from, to string, late time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.late[[2]string{from, to}] = late
}

func (n *network) heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.cuts)
	close(n.healed)
	n.healed = make(chan struct{})
}

// reset breaks every stream.
func (n *network) reset() {
	n.mu.Lock()
	breaks := n.breaks
	n.breaks = nil
	n.mu.Unlock()
	for _, end := range breaks {
		end()
	}
}

// pass waits until a message has gone from one node to the other.
func (n *network) pass(ctx context.Context, from, to string) error {
	n.mu.Lock()
	late := n.late[[2]string{from, to}]
	if n.delay > 0 {
		late += time.Duration(n.random.Int64N(int64(n.delay)))
	}
	n.mu.Unlock()
	if late > 0 {
		timer := time.NewTimer(late)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	for {
		n.mu.Lock()
		cut, healed := n.cuts[pair(from, to)], n.healed
		n.mu.Unlock()
		if !cut {
			return ctx.Err()
		}
		select {
		case <-healed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (n *network) find(id string) (*node, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if p := n.nodes[id]; p != nil {
		return p, nil
	}
	return nil, cachesync.ErrGone
}

// Known implements cachesync.Peers.
func (p *node) Known() []cachesync.Peer {
	peers := p.others()
	if asked := p.asked.Load(); asked != nil {
		(*asked)()
	}
	return peers
}

func (p *node) others() []cachesync.Peer {
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	var peers []cachesync.Peer
	for id := range p.net.nodes {
		if id == p.id {
			continue
		}
		said := p.net.words[[2]string{p.id, id}]
		peers = append(peers, cachesync.Peer{ID: id, Word: said.word, Asked: said.at})
	}
	return peers
}

// Changed implements cachesync.Peers.
func (p *node) Changed() <-chan struct{} { return p.changed }

// together returns a context that ends with any of its parts.
func together(ctx context.Context, others ...context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	for _, other := range others {
		context.AfterFunc(other, cancel)
	}
	return ctx, cancel
}

// Replicate implements cachesync.Peers.
func (p *node) Replicate(ctx context.Context, peer string, hello cachesync.Hello) (cachesync.Stream, cachesync.Answer, error) {
	to, err := p.net.find(peer)
	if err != nil {
		return nil, cachesync.Answer{}, err
	}
	ctx, cancel := together(ctx, p.life, to.life)
	if err := p.net.pass(ctx, p.id, peer); err != nil {
		return nil, cachesync.Answer{}, err
	}
	session, err := to.Accept(hello)
	if err != nil {
		cancel()
		return nil, cachesync.Answer{}, err
	}
	if err := p.net.pass(ctx, peer, p.id); err != nil {
		session.Close()
		return nil, cachesync.Answer{}, err
	}
	s := &memStream{net: p.net, to: peer, position: session.Answer().Position, ctx: ctx, requests: make(chan any, 4), acks: make(chan cluster.Position, 64), failed: make(chan error, 1)}
	p.net.straggling.Go(func() { s.serve(session, cancel, p.id, peer) })
	p.net.mu.Lock()
	p.net.breaks = append(p.net.breaks, cancel)
	p.net.mu.Unlock()
	answer := session.Answer()
	answer.TakesGroups, answer.TakesPreloads = peer != p.net.withoutGroups, peer != p.net.withoutPreloads
	if p.net.mutant == noPull || p.net.noTails {
		answer.Tail, answer.TakesTail = nil, false
	}
	return s, answer, nil
}

// SendPreload implements cachesync.PreloadPeers.
func (p *node) SendPreload(ctx context.Context, peer string, header cachesync.PreloadHeader, body ...[]byte) error {
	to, err := p.net.find(peer)
	if err != nil {
		return err
	}
	ctx, cancel := together(ctx, p.life, to.life)
	p.net.mu.Lock()
	isLost := p.net.losesPreloads && p.net.random.IntN(8) == 0
	p.net.mu.Unlock()
	if err := p.net.pass(ctx, p.id, peer); err != nil {
		return err
	}
	accepted := make(chan error, 1)
	p.net.straggling.Go(func() {
		release, err := to.AcceptPreload(header, bytes.NewReader(slices.Concat(body...)))
		accepted <- err
		if err == nil {
			<-ctx.Done()
			release()
		}
	})
	select {
	case err = <-accepted:
	case <-ctx.Done():
	}
	err = errors.Join(err, p.net.pass(ctx, peer, p.id))
	if isLost {
		cancel()
	}
	return err
}

// Pull implements cachesync.Peers.
func (p *node) Pull(ctx context.Context, peer string, hello cachesync.Hello, beyond *ledger.Log, chunk func(*ledger.Chunk) error) error {
	to, err := p.net.find(peer)
	if err != nil {
		return err
	}
	if p.net.mutant == noPull && beyond == nil {
		return errors.New("broken")
	}
	ctx, cancel := together(ctx, p.life, to.life)
	defer cancel()
	p.net.mu.Lock()
	p.net.pulls++
	p.net.mu.Unlock()
	if err := p.net.pass(ctx, p.id, peer); err != nil {
		return err
	}
	snapshot, err := to.Offer(hello, beyond)
	if err != nil {
		return err
	}
	for c := range snapshot.Chunks(100) {
		if beyond != nil && p.net.mutant == noFinished {
			c.Finished = nil
		}
		if err := p.net.pass(ctx, peer, p.id); err != nil {
			return err
		}
		if err := chunk(&c); err != nil {
			return err
		}
	}
	return nil
}
