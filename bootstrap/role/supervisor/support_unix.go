//go:build unix

package supervisor

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/understudy-ha/understudy/bootstrap/internal/timerslack"
)

// shimOutlivesHost is true where a shim is a separate process.
const shimOutlivesHost = true

// startAsGroup starts a command in a new session, and kills its whole process group when its context ends. The caller calls release after
// cmd.Wait.
func startAsGroup(cmd *exec.Cmd) (release func(), err error) {
	cmd.SysProcAttr = attributes(nil)
	cmd.Cancel = func() error {
		if unix.Kill(-cmd.Process.Pid, unix.SIGKILL) != nil {
			return os.ErrProcessDone
		}
		return nil
	}
	return func() {}, timerslack.AsInherited(cmd.Start)
}

// checkArguments accepts all arguments: no shell interprets them.
func checkArguments(string, []string) error { return nil }

// stopSignal returns the signal of that name, with or without SIG.
func stopSignal(name string) (syscall.Signal, error) {
	full := strings.ToUpper(name)
	if !strings.HasPrefix(full, "SIG") {
		full = "SIG" + full
	}
	signal := unix.SignalNum(full)
	switch signal {
	case 0:
		return 0, fmt.Errorf("%q is not a signal; want a name, such as SIGTERM or SIGINT", name)
	case unix.SIGSTOP, unix.SIGCONT, unix.SIGCHLD, unix.SIGTSTP:
		return 0, fmt.Errorf("%s does not stop a program; want a signal such as SIGTERM or SIGINT", full)
	}
	return signal, nil
}
