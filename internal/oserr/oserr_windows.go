package oserr

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"
)

// equivalents returns the errors of Windows for a POSIX error. Overlapped socket calls can return a Win32 error instead of the Winsock one.
func equivalents(posix syscall.Errno) []syscall.Errno {
	switch posix {
	case syscall.ECONNREFUSED:
		return []syscall.Errno{windows.WSAECONNREFUSED, windows.ERROR_CONNECTION_REFUSED}
	case syscall.EADDRINUSE:
		return []syscall.Errno{windows.WSAEADDRINUSE, windows.WSAEACCES} // the second if the other socket is bound exclusively
	case syscall.ECONNRESET:
		return []syscall.Errno{windows.WSAECONNRESET, windows.ERROR_NETNAME_DELETED}
	case syscall.ECONNABORTED:
		return []syscall.Errno{windows.WSAECONNABORTED, windows.ERROR_CONNECTION_ABORTED}
	case syscall.EPIPE:
		return []syscall.Errno{windows.WSAESHUTDOWN, windows.ERROR_BROKEN_PIPE, windows.ERROR_NO_DATA}
	case syscall.ETIMEDOUT:
		return []syscall.Errno{windows.WSAETIMEDOUT, windows.ERROR_SEM_TIMEOUT}
	case syscall.ENOBUFS:
		return []syscall.Errno{windows.WSAENOBUFS}
	case syscall.ENOSPC:
		return []syscall.Errno{windows.ERROR_DISK_FULL, windows.ERROR_HANDLE_DISK_FULL}
	case syscall.EDQUOT:
		return []syscall.Errno{windows.ERROR_DISK_QUOTA_EXCEEDED}
	case syscall.ENAMETOOLONG:
		return []syscall.Errno{windows.ERROR_FILENAME_EXCED_RANGE, windows.ERROR_INVALID_NAME}
	case syscall.ENOEXEC:
		return []syscall.Errno{windows.ERROR_BAD_EXE_FORMAT, windows.ERROR_EXE_MACHINE_TYPE_MISMATCH}
	case syscall.E2BIG:
		return []syscall.Errno{windows.ERROR_FILENAME_EXCED_RANGE}
	}
	return nil
}

// RefusePromptly is a net.Dialer.Control function for callers that take a refused connection as evidence of a crash, and retry other
// failures. Windows normally answers a reset by sending the SYN again, and reports the refusal only after two seconds.
func RefusePromptly(_, _ string, conn syscall.RawConn) error {
	const (
		sioTCPInitialRTO  = windows.IOC_IN | windows.IOC_VENDOR | 17
		defaultRTT        = 0xffff
		noRetransmissions = 0xfe
	)
	parameters := struct {
		rtt             uint16
		retransmissions uint8
	}{defaultRTT, noRetransmissions}
	return conn.Control(func(socket uintptr) {
		var returned uint32
		// If this fails, the refusal is only late.
		_ = windows.WSAIoctl(windows.Handle(socket), sioTCPInitialRTO, (*byte)(unsafe.Pointer(&parameters)), uint32(unsafe.Sizeof(parameters)),
			nil, 0, &returned, nil, 0)
	})
}
