// Package floating assigns IP addresses to the master for as long as its lease lasts, and announces them to the network.
//
// Every address is added with a finite valid lifetime, so that the kernel removes it when nothing renews it, and with a preferred lifetime
// of zero. The latter keeps the kernel from choosing an IPv6 address as a source, and marks the address as floating: this package changes
// no other address, and the election (failover.ListNICs) ignores the marked ones.
package floating

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
)

// Address is a floating address and its network interface.
type Address struct {
	// Prefix is the address with the length of its network, which is 32 or 128 if none was given.
	Prefix netip.Prefix `json:"prefix"`
	// Interface is empty until Resolve has chosen one, unless the configuration names it.
	Interface string `json:"interface"`
}

// String returns the address in the syntax of Parse.
func (a Address) String() string {
	text := a.Prefix.String()
	if a.Prefix.IsSingleIP() {
		text = a.Prefix.Addr().String()
	}
	if a.Interface != "" {
		text += " dev " + a.Interface
	}
	return text
}

// Parse reads a list of "ADDRESS[/LENGTH] [dev INTERFACE]", separated by commas.
func Parse(list string) ([]Address, error) {
	if strings.TrimSpace(list) == "" {
		return nil, nil
	}
	var addresses []Address
	for entry := range strings.SplitSeq(list, ",") {
		address, err := parseAddress(strings.Fields(entry))
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(addresses, func(a Address) bool { return a.Prefix.Addr() == address.Prefix.Addr() }) {
			return nil, fmt.Errorf("%s is listed twice", address.Prefix.Addr())
		}
		addresses = append(addresses, address)
	}
	return addresses, nil
}

func parseAddress(words []string) (Address, error) {
	var address Address
	malformed := fmt.Errorf("%q is not an address; want, for example, 192.0.2.10, 2001:db8::10, or 192.0.2.10/24 dev eth0", strings.Join(words, " "))
	if len(words) == 3 && words[1] == "dev" {
		address.Interface = words[2]
	} else if len(words) != 1 {
		return Address{}, malformed
	}
	if ip, err := netip.ParseAddr(words[0]); err == nil && ip.Zone() == "" {
		address.Prefix = netip.PrefixFrom(ip, ip.BitLen())
	} else if address.Prefix, err = netip.ParsePrefix(words[0]); err != nil {
		return Address{}, malformed
	}
	switch ip := address.Prefix.Addr(); {
	case ip.Is4In6() || !ip.IsGlobalUnicast() && !ip.IsLinkLocalUnicast():
		return Address{}, fmt.Errorf("%s cannot be assigned to an interface; want a unicast address that no machine uses", ip)
	case ip.Is4() && address.Prefix.Bits() < 31 && address.Prefix == address.Prefix.Masked():
		return Address{}, fmt.Errorf("%s is a network; want one address in it", address.Prefix)
	}
	return address, nil
}

// CheckLink returns why clients could not reach an address on this machine: it has no interface, or that is down or has no carrier.
func CheckLink(address Address) error {
	resolved, err := Resolve([]Address{address})
	if err != nil {
		return err
	}
	link, err := net.InterfaceByName(resolved[0].Interface)
	if err == nil && link.Flags&net.FlagRunning == 0 {
		err = fmt.Errorf("%s is down or has no carrier", link.Name)
	}
	return err
}
