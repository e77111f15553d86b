// Package peer is how the nodes of a cluster find each other and carry the mirror: announcements by datagram,
// one gRPC port per node, one stream from the master to each standby. A Hub is a cachesync.Peers and serves
// a cachesync.Replicator to the others.
package peer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/cachesync/ledger"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// Datagrams carries announcements to all nodes and back. What this node sends may come back to it.
type Datagrams interface {
	// Send hands one datagram over. It may be lost.
	Send(data []byte) error
	// Packets gives what others have sent. Each slice belongs to the receiver. The channel is closed when
	// nothing will come any more.
	Packets() <-chan []byte
	Close() error
}

// Replica is the standby that a Hub serves; a *cachesync.Replicator is one.
type Replica interface {
	Accept(hello cachesync.Hello) (*cachesync.Session, error)
	Offer(hello cachesync.Hello, beyond *ledger.Log) (*ledger.Snapshot, error)
	// Word is what the others are told of this node's standing, and whether they are asked for theirs.
	Word() (word cachesync.Word, ask bool)
	// Changed returns a channel that is closed after the next change of that, and sometimes without one.
	Changed() <-chan struct{}
}

// Config is how a Hub behaves.
type Config struct {
	NodeID, Cluster string
	// BootID is another one for each process.
	BootID string
	// Listen is host:port for the peers; port 0 takes a free one.
	Listen string
	// Advertise is the host that peers are told, if Listen names none that they could use.
	Advertise string
	// Keys are those of the cluster. The first one seals, all open. Without any, each announcement is believed.
	Keys []Key
	// Certificates secure the connections in place of the keys, if there are any.
	Certificates Certificates
	// Interval is the time between announcements, Forget how long a peer without a connection may be silent.
	Interval, Forget time.Duration
	// Now is the clock of cachesync.Parts.
	Now func() time.Time
}

// DefaultConfig returns the defaults: those of Ehcache's multicast discovery. Names and address are empty.
func DefaultConfig() Config {
	return Config{Interval: time.Second, Forget: 5 * time.Second, Now: time.Now}
}

// Hub is this node's line to its peers.
type Hub struct {
	config    Config
	log       *slog.Logger
	datagrams Datagrams
	visits    *visits // the datagrams where there is no multicast; else nil
	listener  *movableListener
	peers     *directory
	identity  *identity // nil without keys
	// turnedAway: the first peer without the key is logged, the others are counted.
	turnedAway sync.Once
	// answer is the host's to the questions of others; nil while it takes none.
	answer atomic.Pointer[Answer]
	asking atomic.Int32 // the number of this host's questions that are under way
	// What follows belongs to discover.

	replica Replica
	// said is what was told last, sequence the number of that announcement.
	said     cachesync.Word
	sequence uint64
	// asked is when the questions of late were put, by their sequences.
	asked map[uint64]time.Time
	// questions are the last ones of others that are not answered yet.
	questions map[string]uint64
	// complained remembers which causes of drops have been logged.
	complained map[dropCause]bool
}

// Listen opens the port. The datagrams belong to the Hub from now on, also if Listen fails. Without any (nil) this node finds
// only the peers that Learn names. Nobody is served or told before Run; a Hub that is not run is closed with Close.
func Listen(config Config, datagrams Datagrams, log *slog.Logger) (*Hub, error) {
	var visits *visits
	if datagrams == nil {
		visits = newVisits(log)
		datagrams = visits
	}
	identity, err := newIdentity(config, log)
	if err != nil {
		return nil, errors.Join(err, datagrams.Close())
	}
	listener, err := net.Listen("tcp", config.Listen)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("listen for the mirror's peers on %q (cachesync.listen): %w; choose a free port, at an address of this machine", config.Listen, err), datagrams.Close())
	}
	h := &Hub{
		config:     config,
		log:        log,
		datagrams:  datagrams,
		visits:     visits,
		listener:   &movableListener{current: listener, advertised: listener.Addr().String()},
		identity:   identity,
		asked:      make(map[uint64]time.Time),
		questions:  make(map[string]uint64),
		sequence:   rand.Uint64() >> 1, // not the numbers of an earlier process
		complained: make(map[dropCause]bool),
	}
	connect := func(address string) (*grpc.ClientConn, error) {
		return dial(address, identity.transport(h.turnAway))
	}
	h.peers = newDirectory(connect)
	if visits != nil {
		visits.dial = connect
	}
	if config.Advertise != "" {
		_, port, err := net.SplitHostPort(h.Address())
		if err != nil {
			return nil, errors.Join(err, h.Close())
		}
		h.listener.advertised = net.JoinHostPort(config.Advertise, port)
	}
	return h, nil
}

// Learn says where all other nodes can be reached, if this one was given no datagrams to find them by.
func (h *Hub) Learn(addresses []string) {
	if h.visits != nil {
		h.visits.learn(addresses)
	}
}

// HandshakesStall reports whether a peer's small announcements arrive and it accepts connections, while its TLS handshakes, which need
// full-size packets, time out repeatedly.
func (h *Hub) HandshakesStall(peer string) bool {
	r, err := h.peers.find(peer)
	if err != nil {
		return false
	}
	h.peers.mu.Lock()
	defer h.peers.mu.Unlock()
	return r.stalledHandshakes.Load() >= 2 && time.Since(r.heard) < 2*h.config.Interval
}

// Dropped counts the datagrams and streams of strangers by the cause of their refusal.
func (h *Hub) Dropped() map[string]uint64 { return h.peers.drops() }

// Close releases a Hub that is not run.
func (h *Hub) Close() error {
	err := h.listener.Close()
	if errors.Is(err, net.ErrClosed) {
		err = nil
	}
	h.peers.close()
	return errors.Join(err, h.datagrams.Close())
}

// Run serves the replica and announces this node until ctx ends, then says goodbye and closes everything. It
// is called once. An error means that the port was lost, or that something could not be closed.
func (h *Hub) Run(ctx context.Context, replica Replica) error {
	service := &service{hub: h, replica: replica}
	server := newServer(service)
	door := newDoor(h.listener, h, service.serveLine)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	served := make(chan error, 1)
	go func() {
		defer cancel()
		served <- server.Serve(door)
	}()
	h.replica = replica
	h.discover(ctx)
	h.announce(false, true)
	server.Stop()
	err := <-served
	if closing := door.Close(); err == nil && !errors.Is(closing, net.ErrClosed) {
		err = closing
	}
	door.await()
	if errors.Is(err, grpc.ErrServerStopped) {
		err = nil
	}
	if err != nil {
		err = fmt.Errorf("serve the mirror's peers on %s: %w", h.Address(), err)
	}
	return errors.Join(err, h.Close())
}

// discover announces this node and listens to the others until ctx ends.
func (h *Hub) discover(ctx context.Context) {
	tick := time.NewTicker(h.config.Interval)
	defer tick.Stop()
	var soon <-chan time.Time // nil while there is nothing to tell before the next tick
	lastAnswer := time.Now()
	packets := h.datagrams.Packets()
	h.announce(true, false)
	for {
		changed := h.replica.Changed()
		if soon == nil && h.due() {
			soon = time.After(h.config.Interval / 10)
		}
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			h.peers.forget(now, h.config.Forget)
			h.announce(false, false)
		case <-changed:
		case <-soon:
			soon = nil
			_, ask := h.replica.Word()
			h.announce(ask, false)
		case data, open := <-packets:
			if !open {
				h.log.Error("mirror: discovery has failed, no new peers will be found until this node is restarted")
				packets = nil // connected peers stay connected
				continue
			}
			// A question is answered, but not a flood of them.
			if h.hear(ctx, data) && time.Since(lastAnswer) >= h.config.Interval/20 {
				lastAnswer = time.Now()
				h.announce(false, false)
			}
		}
	}
}

// due reports whether there is something to tell soon: others judge their own standing by what this node says of its own.
func (h *Hub) due() bool {
	word, ask := h.replica.Word()
	return ask || word != h.said || len(h.questions) > 0
}

// announce tells all nodes that this one is there, asks them to do so too, or says goodbye.
func (h *Hub) announce(ask, leaving bool) {
	h.said, _ = h.replica.Word()
	h.sequence++
	message := &mirrorv1.Announcement{
		Magic: magic, Version: version, MinVersion: minVersion,
		Cluster: h.config.Cluster, NodeId: h.config.NodeID, BootId: h.config.BootID, Address: h.Address(),
		Ask: ask, Leaving: leaving,
		SetTerm: h.said.Term.Proto(), SetVersion: h.said.Version, Attached: h.said.Attached, Sequence: h.sequence,
		Lines: true, // a master of version 0.1.0 uses gRPC for a node that does not say so
	}
	for id, sequence := range h.questions {
		message.Answers = append(message.Answers, &mirrorv1.Answered{NodeId: id, Sequence: sequence})
	}
	clear(h.questions)
	if ask {
		h.remember(h.config.Now())
	}
	data, err := proto.Marshal(message)
	if err == nil {
		err = h.datagrams.Send(h.identity.seal(data))
	}
	if err != nil {
		h.complain("send", fmt.Errorf("announce this node to the mirror's peers: %w", err))
	}
}

// remember notes when the announcement that is about to be sent has asked.
func (h *Hub) remember(now time.Time) {
	for sequence, at := range h.asked {
		if now.Sub(at) > h.config.Forget {
			delete(h.asked, sequence)
		}
	}
	h.asked[h.sequence] = now
}

// maxQuestions bounds what is answered at a time; an announcement must fit into a datagram.
const maxQuestions = 16

// answered notes a question and returns when this node has asked what the announcement answers.
func (h *Hub) answered(a *mirrorv1.Announcement) time.Time {
	if a.Ask && a.Sequence != 0 && len(h.questions) < maxQuestions {
		h.questions[a.NodeId] = a.Sequence
	}
	for _, answer := range a.Answers {
		if answer.GetNodeId() == h.config.NodeID {
			return h.asked[answer.GetSequence()]
		}
	}
	return time.Time{}
}

// hear takes a datagram, from wherever it comes, and reports whether it asks for an announcement.
func (h *Hub) hear(ctx context.Context, data []byte) (asked bool) {
	var a *mirrorv1.Announcement
	data, err := h.identity.open(data)
	if err == nil {
		a, err = decodeAnnouncement(data, h.config.Cluster)
	}
	if err == nil && a.NodeId == h.config.NodeID {
		if a.BootId == h.config.BootID {
			return false // this node's own
		}
		err = dropf(dropDuplicate, "this node's id %s is used at %s too: give one of them another node.id", a.NodeId, a.Address)
	}
	if err == nil {
		err = h.peers.heard(ctx, a, h.answered(a), time.Now(), 5*h.config.Interval/2)
	}
	if err == nil {
		return a.Ask
	}
	var drop *dropError
	if errors.As(err, &drop) {
		h.peers.drop(drop.cause)
		if drop.cause == dropDuplicate || drop.cause == dropVersion || drop.cause == dropForged || drop.cause == dropCrowd {
			h.complain(drop.cause, err)
		}
	}
	return false
}

// turnAway counts a connection whose other end does not have the cluster's key. It says so once.
func (h *Hub) turnAway(err error) {
	h.peers.drop(dropForged)
	h.turnedAway.Do(func() { h.log.Warn("mirror: a connection is not authentic", "error", err) })
}

// complain logs each cause once.
func (h *Hub) complain(cause dropCause, err error) {
	if !h.complained[cause] {
		h.complained[cause] = true
		h.log.Warn("mirror: discovery", "cause", string(cause), "error", err)
	}
}

// Known implements cachesync.Peers.
func (h *Hub) Known() []cachesync.Peer { return h.peers.known() }

// Changed implements cachesync.Peers. There is one channel, for one reader.
func (h *Hub) Changed() <-chan struct{} { return h.peers.changed }
