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

// lockFile is the number under which a program inherits the lock.
const lockFile = 3

// marked lists the living processes that are known by a trace. Those of other users cannot be seen without the right to.
func marked(t trace) []int {
	return slices.DeleteFunc(processes(), func(pid int) bool { return pid == os.Getpid() || !t.of(pid) })
}

// of says whether a process has left the trace.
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

// openPath is the path of an open file as the kernel tells it of every process; "" if it does not.
func openPath(f *os.File) string {
	path, _ := os.Readlink("/proc/self/fd/" + strconv.Itoa(int(f.Fd())))
	return path
}

// killMarked kills what is known by a trace, and what is in the control group, until nothing is left.
func killMarked(t trace, control cgroup, patience time.Duration) error {
	for deadline := boottime.Now() + patience; ; {
		control.kill()
		left := marked(t)
		if len(left) == 0 && !control.populated() {
			return nil
		}
		// Before the deadline is checked: on a busy machine the search alone can use up a short one.
		for _, pid := range left {
			killOne(pid, func() bool { return t.of(pid) })
		}
		if boottime.Now() >= deadline {
			return fmt.Errorf("processes of the program are still there after they were killed: %v", left)
		}
		time.Sleep(killEvery)
	}
}

// killOne kills a process that is still the one that was meant: its number may belong to another by now.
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
