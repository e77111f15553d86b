package tcp

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"sync"

	"github.com/understudy-ha/understudy/failover"
)

// Place is where a node listens, and the address that it advertises.
type Place struct {
	// Listen is invalid for all addresses of this machine.
	Listen netip.Addr
	// Advertised is the address at which the other nodes reach this one.
	Advertised netip.Addr
	// Reason is for people.
	Reason string
}

// Locate finds the place that Open uses with these options. Other listeners of this node, such as the mirror's, use the same one.
func (o Options) Locate() (Place, error) {
	if err := o.Validate(); err != nil {
		return Place{}, err
	}
	return site{options: o, network: system{}, timing: defaultTiming()}.choosePlace()
}

// site is this machine's network, together with the node's options.
type site struct {
	options Options
	network network
	timing  timing
}

// choosePlace decides where to listen.
func (s site) choosePlace() (Place, error) {
	host := s.options.Host
	if host == "" {
		return s.defaultPlace()
	}
	found, err := s.lookup(context.Background(), host)
	if err != nil {
		return Place{}, fmt.Errorf("%s: %w", keyHost, err)
	}
	if found[0].IsUnspecified() {
		place, err := s.defaultPlace()
		place.Listen, place.Reason = netip.Addr{}, place.Reason+"; all addresses are listened on"
		return place, err
	}
	if _, err := netip.ParseAddr(host); err != nil {
		// Many systems give a machine's own name an address that only the machine itself can reach, such as 127.0.1.1.
		if found = slices.DeleteFunc(found, netip.Addr.IsLoopback); len(found) == 0 {
			place, err := s.defaultPlace()
			place.Reason = fmt.Sprintf("%s has only a loopback address here; %s", host, place.Reason)
			return place, err
		}
	}
	nics, err := s.network.addresses()
	if err != nil {
		return Place{}, err
	}
	for _, ip := range found {
		if ip.IsLoopback() || isOwn(nics, ip) {
			return Place{Listen: ip, Advertised: ip, Reason: keyHost}, nil
		}
	}
	return Place{Advertised: found[0], Reason: keyHost + ", which is not an address of this machine: all of its addresses are listened on"}, nil
}

func isOwn(nics []failover.NIC, ip netip.Addr) bool {
	return slices.ContainsFunc(nics, func(n failover.NIC) bool { return n.Address == ip })
}

// defaultPlace listens on, and advertises, the address of this machine that other nodes are most likely to reach.
func (s site) defaultPlace() (Place, error) {
	ip, reason, err := s.defaultAddress()
	return Place{Listen: ip, Advertised: ip, Reason: reason}, err
}

func (s site) defaultAddress() (ip netip.Addr, reason string, err error) {
	nics, err := s.network.addresses()
	if err != nil {
		return netip.Addr{}, "", err
	}
	if s.options.Interface != "" {
		nic, err := s.chooseNIC(nics)
		if err != nil {
			return netip.Addr{}, "", fmt.Errorf("failover.interface: %w", err)
		}
		return nic.Address, fmt.Sprintf("interface %s, because %s", nic.Name, nic.Reason), nil
	}
	peers, loopback := s.findPeers()
	for _, nic := range nics {
		if nic.Address.IsLoopback() == loopback && slices.Contains(peers, netip.AddrPortFrom(nic.Address, uint16(s.options.Port))) {
			return nic.Address, "it is among " + keyPeers, nil
		}
	}
	for _, peer := range peers {
		if peer.Addr().IsLoopback() || isOwn(nics, peer.Addr()) {
			continue
		}
		if from := s.network.towards(peer.Addr()); from.IsValid() && !from.IsLoopback() && !from.IsLinkLocalUnicast() {
			return from, fmt.Sprintf("the system's route to %v", peer.Addr()), nil
		}
	}
	for _, family := range []func(netip.Addr) bool{netip.Addr.Is4, netip.Addr.Is6} {
		for _, nic := range nics {
			if ip := nic.Address; family(ip) && ip.IsLoopback() == loopback && !ip.IsLinkLocalUnicast() {
				return ip, "the first address of this machine, interface " + nic.Name + "; failover.interface or " + keyHost + " names another one", nil
			}
		}
	}
	return netip.Addr{}, "", fmt.Errorf("%s: this machine has no address that other nodes could use; set it", keyHost)
}

// chooseNIC selects the address of failover.interface that the other nodes will dial. A node that listened on IPv4 while its peers dial
// IPv6 would receive nothing, and lead alone.
func (s site) chooseNIC(nics []failover.NIC) (failover.NIC, error) {
	found, err := failover.FindNICs(nics, s.options.Interface, false)
	if err != nil {
		return failover.NIC{}, err
	}
	first := found[0]
	if first.Address.IsLinkLocalUnicast() { // They come last, so there is no other.
		return failover.NIC{}, fmt.Errorf("interface %s has only the link-local address %v, which means something else on each machine; set %s", first.Name, first.Address, keyHost)
	}
	found = slices.DeleteFunc(found, func(n failover.NIC) bool { return n.Address.IsLinkLocalUnicast() })
	if len(found) == 1 {
		return first, nil // No name server has to be waited for.
	}
	peers, _ := s.findPeers()
	for _, nic := range found {
		if slices.Contains(peers, netip.AddrPortFrom(nic.Address, uint16(s.options.Port))) {
			nic.Reason += ", and " + nic.Address.String() + " is among " + keyPeers
			return nic, nil
		}
	}
	for _, nic := range found {
		// A machine's own name may be a loopback address of the other family.
		if slices.ContainsFunc(peers, func(p netip.AddrPort) bool {
			return p.Addr().Is4() == nic.Address.Is4() && p.Addr().IsLoopback() == nic.Address.IsLoopback()
		}) {
			return nic, nil
		}
	}
	return first, nil
}

// findPeers looks the peers up, in the order of the list. One that is not found now is left out. loopback is whether all are
// on this machine.
func (s site) findPeers() (all []netip.AddrPort, loopback bool) {
	ctx, cancel := context.WithTimeout(context.Background(), s.timing.hint)
	defer cancel()
	found := make([][]netip.AddrPort, len(s.options.Peers))
	var looking sync.WaitGroup
	for i, name := range s.options.Peers {
		host, port, err := splitPeer(name)
		if err != nil {
			continue
		}
		looking.Go(func() {
			addresses, _ := s.lookup(ctx, host) // The connection will say what is wrong with it.
			for _, ip := range addresses {
				found[i] = append(found[i], netip.AddrPortFrom(ip, port))
			}
		})
	}
	looking.Wait()
	loopback = len(found) > 0
	for _, addresses := range found {
		all = append(all, addresses...)
		loopback = loopback && len(addresses) > 0 && !slices.ContainsFunc(addresses, func(a netip.AddrPort) bool { return !a.Addr().IsLoopback() })
	}
	return all, loopback
}

// wherePort is the port of a listener's address.
func wherePort(address string) (uint16, error) {
	parsed, err := netip.ParseAddrPort(address)
	if err != nil {
		return 0, fmt.Errorf("the listener's address %s: %w", strconv.Quote(address), err)
	}
	return parsed.Port(), nil
}
