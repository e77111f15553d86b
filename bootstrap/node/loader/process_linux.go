package loader

import (
	"errors"
	"syscall"

	"golang.org/x/sys/unix"
)

// processAttributes gives the plugin a separate process group, so that terminal signals do not reach it. The kernel kills the plugin when
// the thread that started it exits.
func processAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// reap waits until the process has exited. The ids of the process and its group cannot be reused until it is reaped, so its remaining
// children are killed first.
func (p *process) reap() {
	for {
		err := unix.Waitid(unix.P_PID, p.cmd.Process.Pid, nil, unix.WEXITED|unix.WNOWAIT, nil)
		if !errors.Is(err, unix.EINTR) {
			break
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.killLocked()
	p.reapLocked()
}

// killLocked kills the process, its guard's process group, and its own group if it has created one. It is called only before the process
// and its guard are reaped, so their ids cannot have been reused.
func (p *process) killLocked() {
	pid := p.cmd.Process.Pid
	if group := p.cmd.SysProcAttr.Pgid; group != 0 {
		_ = unix.Kill(-group, unix.SIGKILL)
	}
	_, _ = unix.Kill(-pid, unix.SIGKILL), unix.Kill(pid, unix.SIGKILL)
}
