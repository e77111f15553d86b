package failover

import (
	"fmt"
	"maps"
	"net/netip"
	"time"
)

// MaxDatagram is the maximum size of a datagram in bytes, the limit of UDP over IPv4. On a real network a datagram above about 1400 bytes
// is fragmented, and is lost if any fragment is.
const MaxDatagram = 65507

// Transport carries datagrams to all listening nodes, possibly including the sender. Datagrams may be lost, duplicated or reordered.
type Transport interface {
	// Send sends one datagram of at most MaxDatagram bytes, and does not retain the slice. It does not block for long, and is safe for
	// concurrent use. An error means that this datagram was not sent; a later one may succeed.
	Send(datagram []byte) error
	// Packets are the datagrams received. The channel is closed when the transport ends: after Close, or
	// because of a failure.
	Packets() <-chan Packet
	// Close stops the transport and waits for its goroutines. It does not discard datagrams already passed to Send, so a node's final
	// messages still go out. It is safe to call twice.
	Close() error
}

// Unicaster is a Transport that can send to a single node.
type Unicaster interface {
	// Address returns the IP address and port at which other nodes reach this one with SendTo. It is advertised in datagrams, and changes
	// with the address of the network interface.
	Address() string
	// SendTo sends one datagram to one node's Address. Like Send it does not guarantee delivery: an absent receiver is not an error. An
	// invalid address is an error; host names are never resolved.
	SendTo(address string, datagram []byte) error
}

// Learner is a Transport that accepts the addresses of nodes discovered by the election.
type Learner interface {
	// Learn is called with a node's Address each time a datagram names it. Only authenticated datagrams should be trusted as a source.
	// Learn does not block, keeps a bounded number of addresses, and ignores invalid ones.
	Learn(address string)
}

// Overflower is a Transport whose receive buffer in the kernel can overflow.
type Overflower interface {
	// Overflowed counts the datagrams lost because the buffer was full. They may include datagrams from peers.
	Overflowed() uint64
}

// Dropped returns a copy of a node's counters of dropped datagrams, by cause, and adds the transport's losses as "overflow".
func Dropped(counted map[string]uint64, transport Transport) map[string]uint64 {
	dropped := maps.Clone(counted)
	if o, ok := transport.(Overflower); ok {
		if lost := o.Overflowed(); lost > 0 {
			dropped["overflow"] = lost
		}
	}
	return dropped
}

// Packet is one datagram as it was received.
type Packet struct {
	// Data belongs to the receiver.
	Data []byte
	// Received is when it was read.
	Received time.Time
	// Source is the apparent sender, for logging only: anyone can forge it, and on a loopback interface it is the machine's external
	// address.
	Source string
	// Interface is the network interface on which the packet arrived, if the transport reports it.
	Interface string
}

// CheckDatagram returns an error if a datagram is larger than MaxDatagram.
func CheckDatagram(datagram []byte) error {
	if len(datagram) > MaxDatagram {
		return fmt.Errorf("a datagram of %d bytes is too large, at most %d are allowed", len(datagram), MaxDatagram)
	}
	return nil
}

// ParseAddress parses the Address of another node. It rejects host names, so that no datagram can trigger a DNS lookup. It also rejects
// addresses that do not identify one node: port 0, and unspecified, multicast, broadcast and zoned addresses.
func ParseAddress(address string) (netip.AddrPort, error) {
	parsed, err := netip.ParseAddrPort(address)
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("the address %q is not an IP address with a port, such as 192.0.2.7:2710 or [2001:db8::7]:2710", address)
	}
	ip := parsed.Addr().Unmap()
	if parsed.Port() == 0 || ip.IsUnspecified() || ip.IsMulticast() || ip.Zone() != "" || ip == netip.AddrFrom4([4]byte{255, 255, 255, 255}) {
		return netip.AddrPort{}, fmt.Errorf("the address %s is not that of one node", address)
	}
	return netip.AddrPortFrom(ip, parsed.Port()), nil
}
