//go:build unix

package loader

import (
	"log/slog"
	"os"
	"os/exec"
	"syscall"
)

// guardScript waits until its standard input closes, which happens when the host exits, and then kills its process group. It ignores
// signals that are sent to the whole group.
const guardScript = `trap '' HUP INT TERM; read _; kill -9 0`

// startGuard creates the process group for a plugin and starts the guard in it: a shell that kills the group when the host exits. The
// kernel's parent-death signal reaches only the process that the host started. The guard also kills that process's children, including a
// plugin that a wrapper script started. The guard starts before the plugin, because the host can be killed at any moment. On a system
// without a shell there is no guard. That is the case in containers, where all processes exit with the host.
//
// linger is nil unless the plugin may outlive the host. The caller closes the returned files when the plugin has been started.
func startGuard(plugin *exec.Cmd, linger *Linger, logger *slog.Logger) (wait func(), inherited []*os.File) {
	guard := exec.Command("/bin/sh", "-c", guardScript, "guard of "+plugin.Path) // the last is for who reads a list of processes
	guard.Env = []string{}
	guard.Stdin = plugin.Stdin
	guard.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if linger != nil {
		var err error
		if inherited, err = linger.prepare(guard, plugin); err != nil {
			logger.Warn("the plugin cannot resign when this process crashes; a takeover then takes the detection time", "error", err)
		}
	}
	if err := guard.Start(); err != nil {
		logger.Debug("the plugin's child processes will not be stopped if the host is killed", "error", err)
		return func() {}, inherited
	}
	if inherited != nil {
		plugin.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // No parent-death signal: the guard kills it.
	}
	plugin.SysProcAttr.Pgid = guard.Process.Pid
	return func() { _ = guard.Wait() }, inherited
}
