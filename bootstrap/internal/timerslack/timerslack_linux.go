package timerslack

import (
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const coarse = time.Millisecond

// inherited is the slack with which the process has started, in nanoseconds.
var inherited, _ = unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)

// Coarsen sets the slack of all threads. The processes that they start inherit it. Call it before any thread can hang in a system call,
// because it waits for each. A failure only costs speed.
func Coarsen() {
	_, _, _ = syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(coarse), 0)
}

// AsInherited calls start, which starts a program of the user, so that the program gets the slack with which this process has started.
func AsInherited(start func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	own, _ := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	setForThread(inherited)
	defer setForThread(own)
	return start()
}

func setForThread(nanoseconds int) {
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(nanoseconds), 0, 0, 0) // it fails only where Coarsen has failed too
}
