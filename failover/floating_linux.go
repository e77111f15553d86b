package failover

import (
	"net/netip"
	"syscall"
)

// floatingAddresses returns the addresses that a node has assigned for failover.floating.address. The kernel shows them as deprecated and
// not permanent, and those of IPv6 also without duplicate address detection.
func floatingAddresses() (found []netip.Addr) {
	table, err := syscall.NetlinkRIB(syscall.RTM_GETADDR, syscall.AF_UNSPEC)
	if err != nil {
		return nil // net.Interfaces fails too
	}
	messages, _ := syscall.ParseNetlinkMessage(table)
	for _, m := range messages {
		if m.Header.Type != syscall.RTM_NEWADDR || len(m.Data) < syscall.SizeofIfAddrmsg {
			continue
		}
		family, flags := m.Data[0], m.Data[2]
		if flags&(syscall.IFA_F_DEPRECATED|syscall.IFA_F_PERMANENT) != syscall.IFA_F_DEPRECATED ||
			family == syscall.AF_INET6 && flags&syscall.IFA_F_NODAD == 0 {
			continue
		}
		attributes, _ := syscall.ParseNetlinkRouteAttr(&m)
		for _, a := range attributes {
			if ip, ok := netip.AddrFromSlice(a.Value); ok && a.Attr.Type == syscall.IFA_ADDRESS {
				found = append(found, ip)
			}
		}
	}
	return found
}
