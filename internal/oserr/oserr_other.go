//go:build !windows

package oserr

import "syscall"

func equivalents(syscall.Errno) []syscall.Errno { return nil }

// RefusePromptly is a net.Dialer.Control function. It does nothing here: a refused connection is reported at once.
func RefusePromptly(_, _ string, _ syscall.RawConn) error { return nil }
