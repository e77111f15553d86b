//go:build !linux

package multicast

import "net"

// onlyOwnGroups leaves the socket as it is: datagrams of other groups are dropped by their destination, where the system reports it.
func onlyOwnGroups(*net.UDPConn) error { return nil }

// setReadBuffer requests a receive buffer size.
func setReadBuffer(conn *net.UDPConn) { _ = conn.SetReadBuffer(readBuffer) }

// overflowed is not known.
func overflowed(*net.UDPConn) uint64 { return 0 }
