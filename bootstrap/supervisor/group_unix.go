//go:build unix

package supervisor

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/understudy-ha/understudy/internal/pipe"
)

// group is everything that has come of one program: its first process and all descendants. One goroutine owns it
// from the start of the first until the last is gone, and keeps its thread, because that is what the parent-death
// signal hangs on.
type group struct {
	cgroup   cgroup
	keptOpen []uintptr
	outlet   *outlet
	// stopSignal asks a process to end.
	stopSignal syscall.Signal
	events     chan groupEvent
	// output are the readers of what it says.
	output sync.WaitGroup

	mu sync.Mutex
	// main is the first process; guarded by mu, and so is every collecting of a process that has ended: while mu is
	// held, the numbers of our children belong to them.
	main   int
	reaped bool
	killed bool
	// ours are our ends of the program's streams.
	ours [2]*os.File
}

func newGroup(control cgroup, keptOpen []uintptr, stop syscall.Signal, out *outlet) *group {
	// Two events a run.
	return &group{cgroup: control, keptOpen: keptOpen, outlet: out, stopSignal: stop, events: make(chan groupEvent, 2)}
}

// groupEvent is what has happened to a group: its first process has ended (exit is set), or nothing is left of it.
type groupEvent struct {
	exit *exit
	// left is how many processes the first one has left behind.
	left int
	// killed: something had to be killed.
	killed bool
}

// drainTime is how long we read on after all has ended: a process that has got away may hold the streams open.
const drainTime = 100 * time.Millisecond

// start starts the program. The result is the number of its first process, and a remark if it is contained less
// well than it should be.
func (g *group) start(r *runOrder) (pid int, remark string, err error) {
	type result struct {
		pid    int
		remark string
		err    error
	}
	started := make(chan result)
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		pid, remark, err := g.spawn(r)
		started <- result{pid, remark, err}
		if err == nil {
			g.reap()
		}
	}()
	s := <-started
	return s.pid, s.remark, s.err
}

func (g *group) spawn(r *runOrder) (pid int, remark string, err error) {
	null, err := os.Open(os.DevNull)
	if err != nil {
		return 0, "", err
	}
	defer null.Close()
	var ours, theirs [2]*os.File
	for i := range ours {
		if ours[i], theirs[i], err = os.Pipe(); err != nil {
			closeAll(ours[:])
			closeAll(theirs[:])
			return 0, "", err
		}
	}
	defer closeAll(theirs[:])
	attr := &syscall.ProcAttr{
		Dir: r.Dir, Env: withEnvironment(r.Env),
		Files: append([]uintptr{null.Fd(), theirs[0].Fd(), theirs[1].Fd()}, g.keptOpen...),
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if pid, remark, err = g.fork(r.Command, attr); err != nil {
		closeAll(ours[:])
		return 0, "", &os.PathError{Op: "start", Path: r.Command[0], Err: explain(err, r)}
	}
	g.main, g.reaped, g.killed = pid, false, false
	g.output.Go(func() { g.outlet.read(stdout, ours[0]) })
	g.output.Go(func() { g.outlet.read(stderr, ours[1]) })
	g.ours = ours
	return pid, remark, nil
}

// explain says what the kernel means where its words mislead: the program was there a moment ago.
func explain(err error, r *runOrder) error {
	switch {
	case errors.Is(err, unix.ENOEXEC):
		return fmt.Errorf("%w: it is a script without #! in its first line, or made for another kind of machine", err)
	case !errors.Is(err, unix.ENOENT):
		return err
	}
	if _, missing := os.Stat(r.Dir); r.Dir != "" && missing != nil {
		return fmt.Errorf("workload.dir: %w", missing)
	}
	if _, missing := os.Stat(r.Command[0]); missing == nil {
		return fmt.Errorf("%w: the file is there, but not the interpreter that its first line names (#!), or its loader", err)
	}
	return err
}

// finish is the last that happens to a run.
func (g *group) finish(e groupEvent) {
	g.mu.Lock()
	ours := g.ours
	g.main = 0
	g.mu.Unlock()
	// The readers end by themselves unless a process that got away still has the other end.
	time.AfterFunc(drainTime, func() {
		pipe.AwaitRead(ours[:]...)
		closeAll(ours[:])
	})
	g.events <- e
}

// fork starts the process in the control group, or without one if that cannot be.
func (g *group) fork(command []string, attr *syscall.ProcAttr) (pid int, remark string, err error) {
	if g.cgroup.usable() {
		run, err := g.cgroup.forRun()
		if err == nil {
			attr.Sys = attributes(run)
			pid, err = syscall.ForkExec(command[0], command, attr)
			_ = run.Close()
		}
		if err == nil {
			return pid, "", nil
		}
		// The control group may be the reason, or the program itself: that is seen without the group.
		remark = fmt.Sprintf("the program could not be started in its control group (%v), so that only descent tells what belongs to it", err)
	}
	attr.Sys = attributes(nil)
	if pid, err = syscall.ForkExec(command[0], command, attr); err == nil && remark != "" {
		g.cgroup = cgroup{}
	}
	return pid, remark, err
}

func closeAll(files []*os.File) {
	for _, f := range files {
		_ = f.Close() // a nil file only answers that it is one
	}
}

// askMain sends the first process the stop signal, and wakes it up if it has been stopped.
func (g *group) askMain() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.main != 0 && !g.reaped {
		_ = unix.Kill(g.main, g.stopSignal)
		_ = unix.Kill(g.main, unix.SIGCONT)
	}
}

// signalMain sends a signal to the first process.
func (g *group) signalMain(signal syscall.Signal) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.main != 0 && !g.reaped {
		_ = unix.Kill(g.main, signal)
	}
}

func exitOf(status unix.WaitStatus) *exit {
	if status.Signaled() {
		return &exit{Code: -1, Signal: unix.SignalName(status.Signal())}
	}
	return &exit{Code: status.ExitStatus()}
}
