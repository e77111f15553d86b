package durable

import (
	"os"
	"syscall"
)

// syncData leaves out the modification time, which would cost a commit of the file system's journal.
func syncData(file *os.File) error { return syscall.Fdatasync(int(file.Fd())) }
