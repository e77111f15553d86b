package need

import (
	"context"
	"errors"
	"hash/crc32"
	"net"
	"net/netip"
	"os"
	"strconv"
	"syscall"

	"github.com/understudy-ha/understudy/internal/oserr"
)

// ErrForeignAddress is the result of Bind for a host that is not an address of this machine.
var ErrForeignAddress = errors.New("the machine does not have that address")

// errBound ends the set-up of a listener between bind and listen.
var errBound = errors.New("bound")

// Port returns the port of an address, or 0 if the system chooses it.
func (n Need) Port() uint16 {
	_, service, _ := net.SplitHostPort(n.Value) // Bind reports an invalid address
	port, _ := net.LookupPort(n.Network, service)
	return uint16(port)
}

// Bind checks whether this process could listen on an address. comesLater reports whether the machine gets an IP address at a promotion.
//
// The socket has the options of a real listener, but never listens, so no client can connect to it. On Linux such a socket does not keep
// a listener from the port either, because both have SO_REUSEADDR. Elsewhere it has the port for an instant, and listeners retry.
func (n Need) Bind(ctx context.Context, comesLater func(netip.Addr) bool) error {
	var wanted netip.AddrPort
	config := net.ListenConfig{Control: func(network, address string, conn syscall.RawConn) error {
		wanted = parseResolved(address)
		var err error
		controlErr := conn.Control(func(fd uintptr) { err = bind(fd, sockaddr(network, wanted), comesLater(wanted.Addr())) })
		if err = errors.Join(controlErr, err); err != nil {
			return err
		}
		return errBound
	}}
	config.SetMultipathTCP(false)
	// A UDP socket would take the port and its datagrams. TCP has the same rules for the host and for privileged ports.
	_, err := config.Listen(ctx, "tcp", n.Value)
	switch {
	case errors.Is(err, errAddressNotAvailable):
		if comesLater(wanted.Addr()) {
			return nil
		}
		return ErrForeignAddress
	case n.Network == "udp" && (errors.Is(err, errBound) || oserr.AddressInUse(err)):
		return checkUDP(wanted)
	case errors.Is(err, errBound):
		return nil
	}
	return err
}

// parseResolved parses an address whose host is an IP address or empty.
func parseResolved(address string) netip.AddrPort {
	host, service, _ := net.SplitHostPort(address)
	port, _ := strconv.ParseUint(service, 10, 16)
	ip, err := netip.ParseAddr(host)
	if err != nil {
		ip = netip.IPv4Unspecified()
	}
	return netip.AddrPortFrom(ip, uint16(port))
}

// sockaddr converts an address for a socket of the network tcp4 or tcp6.
func sockaddr(network string, address netip.AddrPort) syscall.Sockaddr {
	ip, port := address.Addr(), int(address.Port())
	switch {
	case network == "tcp4":
		return &syscall.SockaddrInet4{Port: port, Addr: ip.Unmap().As4()}
	case ip.IsUnspecified():
		return &syscall.SockaddrInet6{Port: port}
	}
	return &syscall.SockaddrInet6{Port: port, Addr: ip.As16(), ZoneId: zoneIndex(ip.Zone())}
}

func zoneIndex(zone string) uint32 {
	if nic, err := net.InterfaceByName(zone); err == nil {
		return uint32(nic.Index)
	}
	index, _ := strconv.ParseUint(zone, 10, 32) // 0 is no zone
	return uint32(index)
}

// NetworkID is equal for the processes that compete for ports: those in one network namespace of one running kernel, or on systems without
// namespaces those of one host name. It is never 0.
func NetworkID() uint32 {
	name := namespace()
	if name == "" {
		name, _ = os.Hostname() // nodes without one count as sharing a machine, which raises no alarm
	}
	return max(crc32.ChecksumIEEE([]byte(name)), 1)
}
