package tcp

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/failover"
)

// Transport keeps connections to the other nodes. It does not receive its own messages.
type Transport struct {
	site
	instance   instance
	place      Place // as it was chosen at the start
	advertised atomic.Pointer[netip.AddrPort]
	packets    chan failover.Packet

	// draining is closed when Close begins: nothing new is begun, and what waits is sent.
	draining chan struct{}
	// life is cancelled to abort all work; dialling is cancelled earlier, when draining is closed.
	life          context.Context
	dialling      context.Context
	endLife       context.CancelFunc
	endDialling   context.CancelFunc
	running       sync.WaitGroup
	close         func() error
	refusalsMutex sync.Mutex // guards refusals
	refusals      map[string]uint64

	mu       sync.RWMutex // guards the rest, and the marked fields of the peers
	closed   bool
	listener net.Listener
	// remembered are the addresses of learned peers that are never forgotten.
	remembered []netip.AddrPort
	peers      []*peer // in the order in which they came to be known
	// byAddress finds the peers by where they are known to be.
	byAddress map[netip.AddrPort]*peer
	// accepted are the connections that others have dialled, by the address that they claim.
	accepted map[netip.AddrPort][]*conn
	// guests counts those connections by the host that they really come from.
	guests     map[netip.Addr]int
	guestCount int
}

var (
	_ failover.Transport  = (*Transport)(nil)
	_ failover.Unicaster  = (*Transport)(nil)
	_ failover.Learner    = (*Transport)(nil)
	_ failover.Rememberer = (*Transport)(nil)
)

var errClosed = errors.New("tcp: the transport is closed")

// Open listens, and begins to connect to the peers; it does not wait for them.
func Open(o Options) (*Transport, error) { return open(o, system{}, defaultTiming()) }

func open(o Options, n network, times timing) (*Transport, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	t := &Transport{
		site:    site{options: o, network: n, timing: times},
		packets: make(chan failover.Packet, queue), draining: make(chan struct{}),
		refusals: make(map[string]uint64), byAddress: make(map[netip.AddrPort]*peer),
		accepted: make(map[netip.AddrPort][]*conn), guests: make(map[netip.Addr]int),
	}
	if _, err := rand.Read(t.instance[:]); err != nil {
		return nil, fmt.Errorf("tcp: draw a random number: %w", err)
	}
	if err := t.listen(); err != nil {
		return nil, err
	}
	t.life, t.endLife = context.WithCancel(context.Background())
	t.dialling, t.endDialling = context.WithCancel(t.life)
	t.close = sync.OnceValue(t.shut)
	listener := t.listener
	t.running.Go(func() { t.accept(listener) })
	t.running.Go(t.follow)
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, name := range o.Peers {
		host, port, _ := splitPeer(name) // Validated.
		t.addLocked(&peer{name: name, host: host, port: port, configured: true})
	}
	return t, nil
}

// listen opens the listener.
func (t *Transport) listen() error {
	var err error
	if t.place, err = t.choosePlace(); err != nil {
		return err
	}
	if t.listener, err = t.network.listen(t.place.Listen, t.options.Port); err != nil {
		return fmt.Errorf("%s, %s: %w", keyHost, keyPort, err)
	}
	port, err := wherePort(t.listener.Addr().String())
	if err != nil {
		return errors.Join(err, t.listener.Close())
	}
	own := netip.AddrPortFrom(t.place.Advertised, port)
	t.advertised.Store(&own)
	return nil
}

// own is the address that this node advertises.
func (t *Transport) own() netip.AddrPort { return *t.advertised.Load() }

func (t *Transport) hello() hello { return hello{instance: t.instance, address: t.own()} }

// Description returns the listen address and the reason for it, for display.
func (t *Transport) Description() string {
	return fmt.Sprintf("tcp %v (%s), %d peers", t.own(), t.place.Reason, len(t.options.Peers))
}

// Address implements failover.Unicaster.
func (t *Transport) Address() string { return t.own().String() }

// Packets implements failover.Transport.
func (t *Transport) Packets() <-chan failover.Packet { return t.packets }

// Send implements failover.Transport: to all peers, configured and learned. That none of them is connected is no error.
func (t *Transport) Send(datagram []byte) error {
	if err := failover.CheckDatagram(datagram); err != nil {
		return fmt.Errorf("tcp: %w", err)
	}
	datagram = bytes.Clone(datagram)
	t.mu.RLock()
	defer t.mu.RUnlock()
	if t.closed {
		return errClosed
	}
	for _, p := range t.peers {
		if p.twin == nil && !p.self {
			t.offerLocked(p, datagram)
		}
	}
	return nil
}

// SendTo implements failover.Unicaster. An address that is not known yet is learned. Nothing is sent to this node's own address.
func (t *Transport) SendTo(address string, datagram []byte) error {
	to, err := failover.ParseAddress(address)
	if err == nil {
		err = failover.CheckDatagram(datagram)
	}
	if err != nil {
		return fmt.Errorf("tcp: %w", err)
	}
	t.mu.RLock()
	p := t.byAddress[to]
	t.mu.RUnlock()
	if p == nil {
		p = t.learn(to)
	}
	t.mu.RLock()
	defer t.mu.RUnlock()
	switch {
	case t.closed:
		return errClosed
	case to == t.own():
		return nil
	case p == nil:
		return fmt.Errorf("tcp: the node at %v cannot be sent to: it cannot be reached from %v, or there are %d learned nodes already", to, t.own().Addr(), maxLearned)
	}
	if p.twin != nil {
		p = p.twin
	}
	if !p.self {
		t.offerLocked(p, bytes.Clone(datagram))
	}
	return nil
}

// offerLocked queues a datagram for a peer, on the outgoing connection if there is one. Otherwise it uses the incoming connections that
// claim to be that peer. Such a claim is unauthenticated, so unless the remote host matches, the datagram also stays queued for the
// outgoing connection. The caller holds at least the read lock.
func (t *Transport) offerLocked(p *peer, datagram []byte) {
	if p.link == nil {
		right := false
		for _, address := range p.addresses {
			for _, c := range t.accepted[address] {
				c.out.push(datagram)
				right = right || c.host == address.Addr()
			}
		}
		if right {
			return
		}
	}
	p.out.push(datagram)
}

// Learn implements failover.Learner.
func (t *Transport) Learn(address string) {
	if at, err := failover.ParseAddress(address); err == nil {
		t.learn(at)
	}
}

// Remember implements failover.Rememberer.
func (t *Transport) Remember(addresses []string) {
	var remembered []netip.AddrPort
	for _, address := range addresses {
		if at, err := failover.ParseAddress(address); err == nil {
			remembered = append(remembered, at)
		}
	}
	t.mu.Lock()
	before := t.remembered
	t.remembered = remembered
	for _, at := range before { // A node that has moved is not looked for at its old address.
		if p := t.byAddress[at]; p != nil && !p.configured && p.link == nil && !slices.Contains(remembered, at) {
			t.dropLocked(p)
		}
	}
	t.mu.Unlock()
	for _, at := range remembered {
		if !slices.Contains(before, at) {
			t.learn(at)
		}
	}
}

// Close implements failover.Transport. It waits a quarter of a second at most for what was sent before.
func (t *Transport) Close() error { return t.close() }

func (t *Transport) shut() error {
	t.mu.Lock()
	t.closed = true
	listener := t.listener
	t.mu.Unlock()
	close(t.draining)
	t.endDialling()
	err := listener.Close()
	ended := make(chan struct{})
	go func() {
		t.running.Wait()
		close(ended)
	}()
	timer := time.NewTimer(t.timing.drain)
	defer timer.Stop()
	select {
	case <-ended:
	case <-timer.C:
	}
	t.endLife()
	<-ended
	close(t.packets)
	return err
}
