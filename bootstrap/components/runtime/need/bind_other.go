//go:build !linux && !windows

package need

import (
	"os"
	"syscall"
)

const errAddressNotAvailable = syscall.EADDRNOTAVAIL

func bind(fd uintptr, address syscall.Sockaddr, _ bool) error {
	return os.NewSyscallError("bind", syscall.Bind(int(fd), address))
}
