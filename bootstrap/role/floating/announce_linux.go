package floating

import (
	"encoding/binary"
	"net"
	"net/netip"
	"os"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"
)

// announce makes the neighbours on the link send to this machine. Only Ethernet links have neighbour caches to update.
func announce(address Address) error {
	link, err := netlink.LinkByName(address.Interface)
	if err != nil {
		return err
	}
	attrs := link.Attrs()
	if attrs.EncapType != "ether" || len(attrs.HardwareAddr) != 6 {
		return nil
	}
	if ip := address.Prefix.Addr(); ip.Is6() {
		return advertiseNeighbour(attrs, ip)
	}
	return gratuitousARP(attrs, address.Prefix.Addr())
}

// packetSocket opens a socket that sends link-layer frames and receives none.
func packetSocket() (int, error) {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	return fd, os.NewSyscallError("socket", err)
}

// gratuitousARP broadcasts an ARP announcement: a request whose sender and target are both ip (RFC 5227, section 2.3).
func gratuitousARP(link *netlink.LinkAttrs, ip netip.Addr) error {
	fd, err := packetSocket()
	if err != nil {
		return err
	}
	// Closing a packet socket waits for an RCU grace period, which would delay the takeover.
	defer func() {
		go func() { _ = unix.Close(fd) }()
	}()
	// Hardware type Ethernet, protocol IPv4, the lengths of their addresses, operation "request".
	header := []byte{0, 1, 0x08, 0x00, 6, 4, 0, 1}
	packet := slices.Concat(header, link.HardwareAddr, ip.AsSlice(), make([]byte, 6), ip.AsSlice())
	broadcast := &unix.SockaddrLinklayer{
		Protocol: binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_ARP)),
		Ifindex:  link.Index, Halen: 6, Addr: [8]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff},
	}
	return os.NewSyscallError("sendto", unix.Sendto(fd, packet, 0, broadcast))
}

// advertiseNeighbour sends an unsolicited neighbour advertisement to all nodes (RFC 4861, sections 4.4 and 7.2.6).
func advertiseNeighbour(link *netlink.LinkAttrs, ip netip.Addr) error {
	conn, err := net.ListenPacket("ip6:ipv6-icmp", "::")
	if err != nil {
		return err
	}
	defer conn.Close()
	const flagOverride, optionTargetAddress = 0x20, 2
	// The kernel fills in the checksum.
	header := []byte{byte(ipv6.ICMPTypeNeighborAdvertisement), 0, 0, 0, flagOverride, 0, 0, 0}
	packet := slices.Concat(header, ip.AsSlice(), []byte{optionTargetAddress, 1}, link.HardwareAddr)
	control := &ipv6.ControlMessage{HopLimit: 255, Src: ip.AsSlice(), IfIndex: link.Index}
	_, err = ipv6.NewPacketConn(conn).WriteTo(packet, control, &net.IPAddr{IP: net.IPv6linklocalallnodes})
	return err
}
