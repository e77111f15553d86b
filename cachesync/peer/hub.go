// Package peer implements discovery and transport for the mirror: announcements by datagram, one TCP port per node, and one replication
// stream from the master to each standby. A Hub implements cachesync.Peers, and serves a cachesync.Replicator to the other nodes.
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
	"github.com/understudy-ha/understudy/internal/portlist"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// Datagrams broadcasts announcements to all nodes and receives theirs. A node may receive its own announcements.
type Datagrams interface {
	// Send sends one datagram. Delivery is not guaranteed.
	Send(data []byte) error
	// Packets returns the received datagrams. The receiver owns each slice. The channel is closed when no more can arrive.
	Packets() <-chan []byte
	Close() error
}

// Replica is the standby that a Hub serves; a *cachesync.Replicator is one.
type Replica interface {
	Accept(hello cachesync.Hello) (*cachesync.Session, error)
	Offer(hello cachesync.Hello, beyond *ledger.Log) (*ledger.Snapshot, error)
	// Word returns this node's status report, and whether to request the reports of its peers.
	Word() (setReport cachesync.Word, ask bool)
	// Changed returns a channel that is closed after the next change to the result of Word. It may also be closed spuriously.
	Changed() <-chan struct{}
}

// Config configures a Hub.
type Config struct {
	NodeID, Cluster string
	// BootID is unique to each process.
	BootID string
	// Listen is host:port for the peers; port 0 takes a free one.
	Listen string
	// Advertise is the host announced to peers, for when they cannot use the host in Listen.
	Advertise string
	// Keys are the cluster keys. The first one signs, and any of them verifies. Without keys, announcements are not authenticated.
	Keys []Key
	// Certificates, if set, secure the connections instead of the keys.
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

// Hub connects this node to its peers.
type Hub struct {
	config    Config
	log       *slog.Logger
	datagrams Datagrams
	visits    *visits // replaces multicast; nil if multicast is used
	listener  *movableListener
	peers     *directory
	identity  *identity // nil without keys
	otherKeys otherKeys
	// onRefused ensures that only the first unauthenticated peer is logged. All are counted.
	onRefused sync.Once
	// answer is the host's handler for questions from other nodes, or nil if none is registered.
	answer atomic.Pointer[Answer]
	asking atomic.Int32 // number of Ask calls in progress
	// The fields below are used only by the goroutine that runs discover.

	replica Replica
	// said is the Word in the last announcement sent, and sequence that announcement's sequence number.
	said     cachesync.Word
	sequence uint64
	// asked maps the sequence number of each recent request for Words to the time it was sent.
	asked map[uint64]time.Time
	// questions maps a peer's id to the sequence number of its latest unanswered request.
	questions map[string]uint64
	// complained remembers which causes of drops have been logged.
	complained map[dropCause]bool
}

// Listen opens the port. The Hub takes ownership of datagrams, even if Listen fails. If datagrams is nil, this node finds only the peers
// passed to Learn. Nothing is served or announced before Run. Call Close on a Hub that is never run.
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
	listener, err := portlist.Listen(config.Listen, log)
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
		sequence:   rand.Uint64() >> 1, // avoids the numbers of an earlier process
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

// Learn sets the addresses of all other nodes. It has an effect only if Listen was called without datagrams.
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

// Dropped returns the number of rejected datagrams and connections, by cause.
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

// Run serves the replica and announces this node until ctx ends; it then announces the shutdown and closes everything. It must be called
// once. An error means that the listener failed, or that something could not be closed.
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
	var soon <-chan time.Time // nil while no announcement is due before the next tick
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
			// Answer requests, with a rate limit.
			if h.receiveDatagram(ctx, data) && time.Since(lastAnswer) >= h.config.Interval/20 {
				lastAnswer = time.Now()
				h.announce(false, false)
			}
		}
	}
}

// due reports whether to announce before the next tick. Peers use this node's Word to decide whether they are in sync.
func (h *Hub) due() bool {
	setReport, ask := h.replica.Word()
	return ask || setReport != h.said || len(h.questions) > 0
}

// announce sends an announcement to all nodes. ask requests their announcements in return; leaving announces this node's shutdown.
func (h *Hub) announce(ask, leaving bool) {
	h.said, _ = h.replica.Word()
	h.sequence++
	message := &mirrorv1.Announcement{
		Magic: magic, Version: version, MinVersion: minVersion,
		Cluster: h.config.Cluster, NodeId: h.config.NodeID, BootId: h.config.BootID, Address: h.Address(),
		Ask: ask, Leaving: leaving,
		SetTerm: h.said.Term.Proto(), SetVersion: h.said.Version, Attached: h.said.Attached, Sequence: h.sequence,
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

// remember records the send time of the request in the next announcement, and drops old records.
func (h *Hub) remember(now time.Time) {
	for sequence, at := range h.asked {
		if now.Sub(at) > h.config.Forget {
			delete(h.asked, sequence)
		}
	}
	h.asked[h.sequence] = now
}

// maxQuestions limits the requests answered by one announcement, which must fit into a datagram.
const maxQuestions = 16

// answered records the announcement's request, if it has one. It returns when this node sent the request that the announcement answers, or
// zero if it answers none.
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

// receiveDatagram handles an untrusted datagram, and reports whether it requests an announcement.
func (h *Hub) receiveDatagram(ctx context.Context, datagram []byte) (asked bool) {
	var a *mirrorv1.Announcement
	data, err := h.identity.open(datagram)
	if err == nil {
		a, err = decodeAnnouncement(data, h.config.Cluster)
	}
	if err != nil {
		h.noteOtherKey(datagram, time.Now())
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

// turnAway counts a connection that failed authentication. Only the first one is logged.
func (h *Hub) turnAway(err error) {
	h.peers.drop(dropForged)
	h.onRefused.Do(func() { h.log.Warn("mirror: a connection is not authentic", "error", err) })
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
