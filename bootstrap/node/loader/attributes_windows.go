package loader

import "syscall"

// processAttributes gives the plugin a separate process group, so that Ctrl-C does not reach it. The plugin detects the host's exit when
// its standard input closes.
func processAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
}
