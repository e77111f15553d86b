//go:build !linux

package need

import "net/netip"

// checkUDP finds nothing: only a socket that takes the port could.
func checkUDP(netip.AddrPort) error { return nil }

func namespace() string { return "" }
