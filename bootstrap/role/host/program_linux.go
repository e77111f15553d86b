package host

import "syscall"

// killWithParent makes the kernel kill a hook or check when the host crashes. Otherwise a slow hook for the role master could finish after
// the hook that the shim runs for the crash.
func killWithParent(attr *syscall.SysProcAttr) { attr.Pdeathsig = syscall.SIGKILL }
