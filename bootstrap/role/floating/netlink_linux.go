package floating

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Resolve chooses the interface of each address, and checks that this process can assign it there. It changes nothing.
func Resolve(addresses []Address) ([]Address, error) {
	if len(addresses) == 0 {
		return nil, nil
	}
	present, err := list(nil)
	if err != nil {
		return nil, fmt.Errorf("list the addresses of this machine: %w", err)
	}
	resolved := slices.Clone(addresses)
	errs := []error{checkCapabilities()}
	for i, address := range addresses {
		resolved[i].Interface, err = chooseInterface(address, present)
		errs = append(errs, err)
	}
	return resolved, errors.Join(errs...)
}

func chooseInterface(address Address, present []netlink.Addr) (string, error) {
	ip := address.Prefix.Addr()
	if slices.ContainsFunc(present, func(a netlink.Addr) bool { return ipOf(a) == ip && !isFloating(a) }) {
		return "", fmt.Errorf("%s: %w", ip, errOwnAddress)
	}
	if address.Interface != "" {
		if _, err := netlink.LinkByName(address.Interface); err != nil {
			return "", fmt.Errorf("%s: %w; name an interface that ip link lists", address, err)
		}
		return address.Interface, nil
	}
	var indexes []int
	for _, a := range present {
		if covers(a, ip) && !slices.Contains(indexes, a.LinkIndex) {
			indexes = append(indexes, a.LinkIndex)
		}
	}
	if len(indexes) != 1 {
		return "", fmt.Errorf("%s is in the network of %d interfaces of this machine; name the interface, for example: %s dev eth0", ip, len(indexes), address)
	}
	link, err := netlink.LinkByIndex(indexes[0])
	if err != nil {
		return "", fmt.Errorf("%s: %w", address, err)
	}
	return link.Attrs().Name, nil
}

var errOwnAddress = errors.New("this machine already has the address as one of its own; choose an unused address, or remove it from the machine's network configuration")

func checkCapabilities() error {
	var sets [2]unix.CapUserData
	if err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0]); err != nil {
		return os.NewSyscallError("capget", err)
	}
	const needed = 1<<unix.CAP_NET_ADMIN | 1<<unix.CAP_NET_RAW
	const dropIn = `under systemd, install floating-address.conf as docs/operate/floating-address.md describes`
	if sets[0].Effective&needed != needed {
		return errors.New("the node needs the capabilities CAP_NET_ADMIN and CAP_NET_RAW to assign and announce an address; " + dropIn)
	}
	fd, err := packetSocket()
	if err != nil {
		return fmt.Errorf("the node needs AF_PACKET sockets to announce an address: %w; "+dropIn, err)
	}
	return unix.Close(fd)
}

// list returns the addresses of a link, or of all links if it is nil.
func list(link netlink.Link) (addresses []netlink.Addr, err error) {
	const attempts = 10
	for range attempts {
		if addresses, err = netlink.AddrList(link, netlink.FAMILY_ALL); !errors.Is(err, netlink.ErrDumpInterrupted) {
			break
		}
	}
	return addresses, err
}

func ipOf(a netlink.Addr) netip.Addr {
	ip, _ := netip.AddrFromSlice(a.IP)
	return ip.Unmap()
}

// isFloating reports whether an address has the flags that assign gives it.
func isFloating(a netlink.Addr) bool {
	return a.Flags&(unix.IFA_F_DEPRECATED|unix.IFA_F_PERMANENT) == unix.IFA_F_DEPRECATED && (ipOf(a).Is4() || a.Flags&unix.IFA_F_NODAD != 0)
}

// covers reports whether a is one of the machine's own addresses, and has ip in its network.
func covers(a netlink.Addr, ip netip.Addr) bool { return !isFloating(a) && a.Contains(ip.AsSlice()) }

// assign adds an address or renews its lifetime, and reports whether it was missing.
func assign(address Address, seconds int) (added bool, err error) {
	link, err := netlink.LinkByName(address.Interface)
	if err != nil {
		return false, err
	}
	present, err := list(link)
	if err != nil {
		return false, err
	}
	ip := address.Prefix.Addr()
	wanted := &netlink.Addr{IPNet: &net.IPNet{IP: ip.AsSlice(), Mask: net.CIDRMask(address.Prefix.Bits(), ip.BitLen())}, ValidLft: seconds}
	if ip.Is6() {
		// Duplicate address detection would delay the takeover by a second, and fail while a frozen master still has the address.
		wanted.Flags |= unix.IFA_F_NODAD
	}
	added = true
	for _, a := range present {
		switch {
		case ipOf(a) == ip && !isFloating(a):
			return false, errOwnAddress
		case ipOf(a) == ip:
			added = false
		case covers(a, ip):
			wanted.Flags |= unix.IFA_F_NOPREFIXROUTE // the route to the network exists, and must not expire with this address
		}
	}
	return added, netlink.AddrReplace(link, wanted)
}

func remove(address Address) error {
	link, err := netlink.LinkByName(address.Interface)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		return nil
	}
	if err != nil {
		return err
	}
	present, err := list(link)
	if err != nil {
		return err
	}
	for _, a := range present {
		if ipOf(a) != address.Prefix.Addr() || !isFloating(a) {
			continue
		}
		if err := netlink.AddrDel(link, &netlink.Addr{IPNet: a.IPNet}); err != nil && !errors.Is(err, unix.EADDRNOTAVAIL) {
			return err
		}
	}
	return nil
}
