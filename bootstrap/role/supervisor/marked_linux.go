package supervisor

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/understudy-ha/understudy/internal/boottime"
)

// lockFile is the descriptor at which a program inherits the lock.
const lockFile = 3

// marked lists the running processes that match a trace. Processes of other users are visible only with sufficient privileges.
func marked(t trace) []int {
	return slices.DeleteFunc(processes(), func(pid int) bool { return pid == os.Getpid() || !t.of(pid) })
}

// of reports whether a process matches the trace.
func (t trace) of(pid int) bool {
	proc := "/proc/" + strconv.Itoa(pid)
	// A zombie's environment is empty.
	environ, err := os.ReadFile(proc + "/environ")
	if err == nil && bytes.Contains(append([]byte{0}, environ...), []byte("\x00"+t.name+"="+t.mark)) {
		return true
	}
	if t.lock == "" {
		return false
	}
	number := strconv.Itoa(lockFile)
	if path, err := os.Readlink(proc + "/fd/" + number); err != nil || path != t.lock {
		return false
	}
	// A process that only reads the file has no lock on it.
	info, err := os.ReadFile(proc + "/fdinfo/" + number)
	return err == nil && bytes.Contains(info, []byte("FLOCK"))
}

// openPath returns the path of an open file as /proc shows it, or "" if that is unavailable.
func openPath(f *os.File) string {
	path, _ := os.Readlink("/proc/self/fd/" + strconv.Itoa(int(f.Fd())))
	return path
}

// killMarked kills the processes that match a trace or are in the control group. It fails if any remain after patience.
func killMarked(t trace, control cgroup, patience time.Duration) error {
	for deadline := boottime.Now() + patience; ; {
		control.kill()
		left := marked(t)
		if len(left) == 0 && !control.populated() {
			return nil
		}
		// Kill before checking the deadline: on a busy machine the search alone can exceed a short one.
		for _, pid := range left {
			killOne(pid, func() bool { return t.of(pid) })
		}
		if boottime.Now() >= deadline {
			return fmt.Errorf("processes of the program are still there after they were killed: %v", left)
		}
		time.Sleep(killEvery)
	}
}

// killOne kills a process if meant confirms its identity, because the id may have been reused.
func killOne(pid int, meant func() bool) {
	fd, err := unix.PidfdOpen(pid, 0)
	if errors.Is(err, unix.ENOSYS) && meant() { // before Linux 5.3
		_ = unix.Kill(pid, unix.SIGKILL)
	}
	if err != nil {
		return
	}
	defer unix.Close(fd)
	if meant() {
		_ = unix.PidfdSendSignal(fd, unix.SIGKILL, nil, 0)
	}
}
