package supervisor

import (
	"bytes"
	"errors"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// adopt makes this process a subreaper, the new parent of orphaned descendants. A daemon then remains its child, and having no children
// means that no process of the program is left.
func adopt() error {
	return os.NewSyscallError("prctl", unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0))
}

// reap reaps children until there are none.
func (g *group) reap() {
	for {
		var info unix.Siginfo
		// WNOWAIT leaves the zombie, so that its process id is not reused before collect holds g.mu.
		err := unix.Waitid(unix.P_ALL, 0, &info, unix.WEXITED|unix.WNOWAIT, nil)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil { // ECHILD
			g.cgroup.sweep()
			g.cgroup.removeRuns()
			g.mu.Lock()
			killed := g.killed
			g.mu.Unlock()
			g.finish(groupEvent{killed: killed})
			return
		}
		g.collect()
	}
}

// collect reaps one child. If that is the first process, it sends the stop signal to its process group and reports the exit.
func (g *group) collect() {
	g.mu.Lock()
	var status unix.WaitStatus
	if pid, _ := unix.Wait4(-1, &status, unix.WNOHANG, nil); g.reaped || pid != g.main {
		g.mu.Unlock()
		return
	}
	// The process group id still belongs to the program or is unused, because the kernel assigns ids sequentially.
	_ = unix.Kill(-g.main, g.stopSignal)
	g.reaped = true
	left := len(children())
	g.mu.Unlock()
	g.events <- groupEvent{exit: exitOf(status), left: left}
}

// askRest sends the stop signal to the children that outlived the first process. It skips that process's group, which collect has already
// signalled: some programs treat a second signal as a demand to exit immediately.
func (g *group) askRest() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, c := range children() {
		if c.group != g.main {
			_ = unix.Kill(c.pid, g.stopSignal)
		}
		_ = unix.Kill(c.pid, unix.SIGCONT)
	}
}

// kill kills all remaining processes. A process forked meanwhile is reparented to the shim, and killed by the next call.
func (g *group) kill() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.main == 0 {
		return
	}
	g.killed = true
	g.cgroup.kill()
	if !g.reaped {
		_ = unix.Kill(-g.main, unix.SIGKILL)
	}
	killChildren()
}

// killChildren kills the children of this process, including the orphans that it has adopted.
func killChildren() {
	for _, c := range children() {
		_ = unix.Kill(c.pid, unix.SIGKILL)
	}
}

// child is a living child of this process, and the process group that it is in.
type child struct{ pid, group int }

func children() []child {
	self := os.Getpid()
	var found []child
	for _, pid := range processes() {
		if s, ok := statOf(pid); ok && s.parent == self && s.state != 'Z' {
			found = append(found, child{pid: pid, group: s.group})
		}
	}
	return found
}

// processes returns the ids of all processes in /proc.
func processes() []int {
	proc, err := os.Open("/proc")
	if err != nil {
		return nil
	}
	defer proc.Close()
	names, _ := proc.Readdirnames(-1)
	var found []int
	for _, name := range names {
		if pid, err := strconv.Atoi(name); err == nil {
			found = append(found, pid)
		}
	}
	return found
}

type processStat struct {
	state         byte
	parent, group int
}

// statOf reads /proc/PID/stat: "PID (name) state parent group ...", where the name may hold anything.
func statOf(pid int) (processStat, bool) {
	stat, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	if err != nil {
		return processStat{}, false
	}
	end := bytes.LastIndexByte(stat, ')')
	if end < 0 {
		return processStat{}, false
	}
	fields := bytes.Fields(stat[end+1:])
	if len(fields) < 3 || len(fields[0]) != 1 {
		return processStat{}, false
	}
	parent, err1 := strconv.Atoi(string(fields[1]))
	group, err2 := strconv.Atoi(string(fields[2]))
	return processStat{state: fields[0][0], parent: parent, group: group}, err1 == nil && err2 == nil
}
