//go:build !linux

package failover

import "net/netip"

// floatingAddresses returns nothing, because floating addresses exist only on Linux.
func floatingAddresses() []netip.Addr { return nil }
