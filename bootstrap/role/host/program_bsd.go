//go:build unix && !linux

package host

import "syscall"

// killWithParent is available only on Linux.
func killWithParent(*syscall.SysProcAttr) {}
