package need

import (
	"os"
	"syscall"

	"golang.org/x/sys/windows"
)

const errAddressNotAvailable = windows.WSAEADDRNOTAVAIL

func bind(fd uintptr, address syscall.Sockaddr, _ bool) error {
	return os.NewSyscallError("bind", syscall.Bind(syscall.Handle(fd), address))
}
