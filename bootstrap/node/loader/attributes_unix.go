//go:build unix && !linux

package loader

import "syscall"

// processAttributes gives the plugin a separate process group, so that terminal signals do not reach it. The plugin detects the host's exit
// when its standard input closes.
func processAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true}
}
