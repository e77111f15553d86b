package need

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"syscall"
)

const errAddressNotAvailable = syscall.EADDRNOTAVAIL

// bind with foreign accepts an IP address that the machine lacks, and still detects a listener on all addresses.
func bind(fd uintptr, address syscall.Sockaddr, foreign bool) error {
	if foreign {
		_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_IP, syscall.IP_FREEBIND, 1) // without it the port is not checked
	}
	return os.NewSyscallError("bind", syscall.Bind(int(fd), address))
}

// checkUDP looks for a socket with the address in the tables of the kernel.
func checkUDP(wanted netip.AddrPort) error {
	for _, path := range []string{"/proc/thread-self/net/udp", "/proc/thread-self/net/udp6"} {
		table, _ := os.ReadFile(path) // without a table nothing is known
		for line := range strings.Lines(string(table)) {
			fields := strings.Fields(line)
			if len(fields) < 2 {
				continue
			}
			host, found := strings.CutSuffix(fields[1], fmt.Sprintf(":%04X", wanted.Port()))
			if !found {
				continue
			}
			if ip := parseTableHost(host); ip.IsUnspecified() || wanted.Addr().IsUnspecified() || ip == wanted.Addr().WithZone("") {
				return fmt.Errorf("listen udp %s: %w", wanted, syscall.EADDRINUSE)
			}
		}
	}
	return nil
}

// parseTableHost reads an IP address that is written as 32-bit words in the byte order of the machine.
func parseTableHost(text string) netip.Addr {
	bytes, _ := hex.DecodeString(text) // an invalid text gives an invalid address
	for i := 0; i+4 <= len(bytes); i += 4 {
		binary.NativeEndian.PutUint32(bytes[i:], binary.BigEndian.Uint32(bytes[i:]))
	}
	ip, _ := netip.AddrFromSlice(bytes)
	return ip.Unmap()
}

// namespace names the network namespace of this process among those of all machines. It is empty without /proc.
func namespace() string {
	boot, bootErr := os.ReadFile("/proc/sys/kernel/random/boot_id")
	link, linkErr := os.Readlink("/proc/thread-self/ns/net")
	if bootErr != nil || linkErr != nil {
		return ""
	}
	return string(boot) + link
}
