//go:build unix

package supervisor

import (
	"errors"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/understudy-ha/understudy/internal/boottime"
)

// jobRunner is the shim of the programs that workflows start. One goroutine starts, reaps and kills them, so a process id in jobs is never
// one that the kernel has reused.
//
// Invariant: from until-margin on, the shim either has no children or is killing them.
type jobRunner struct {
	*shim
	// jobs are the first processes, by process id.
	jobs map[int]runningJob
	// populated is true from the start of a job until the shim has no children, adopted orphans included.
	populated bool
	// until is the end of the lease. stopBy is forever until the term ends, and then the deadline of the jobs that drain.
	until, stopBy time.Duration
	// stopNumber is that of the last order to stop.
	stopNumber uint64
	// killRounds is above zero while all children are being killed.
	killRounds int
	exiting    bool
}

type runningJob struct {
	number uint64
	drains bool
}

func serveJobs(s *shim) error {
	r := &jobRunner{shim: s, jobs: map[int]runningJob{}, stopBy: forever}
	exits := make(chan os.Signal, 1)
	signal.Notify(exits, unix.SIGCHLD)
	for orders := s.orders; !r.exiting || r.populated; {
		select {
		case o, ok := <-orders:
			if !ok {
				orders, o = nil, order{Op: opEnd}
			}
			r.handleOrder(o)
		case <-exits:
			r.reap()
		case <-s.alarm.ring:
		}
		if err := s.alarm.set(r.enforce(boottime.Now())); err != nil {
			return err
		}
	}
	s.release()
	return nil
}

func (r *jobRunner) handleOrder(o order) {
	switch o.Op {
	case opRenew:
		r.until = max(r.until, o.Until)
	case opPing:
		r.report(event{Ev: evRenewed})
	case opSpawn:
		r.until = max(r.until, o.Until)
		r.spawn(o)
	case opKill:
		r.killGroups(func(job runningJob) bool { return job.number == o.Number })
	case opStop:
		r.stopNumber = o.Number
		r.stop(o.Deadline)
	case opEnd:
		r.exiting = true
		r.stop(boottime.Now() + r.setup.StopTimeout)
	}
}

// stop ends the term: jobs that drain have until the deadline, and all others are killed.
func (r *jobRunner) stop(deadline time.Duration) {
	r.stopBy = min(r.stopBy, deadline)
	r.killGroups(func(job runningJob) bool { return !job.drains })
}

func (r *jobRunner) spawn(o order) {
	defer closeDescriptors(o.files)
	refuse := func(errno syscall.Errno) { r.report(event{Ev: evNotStarted, Number: o.Number, Errno: errno}) }
	switch {
	case o.Spawn == nil || len(o.files) != standardStreams || slices.Contains(o.files, -1):
		refuse(unix.EMFILE)
		return
	case r.killRounds > 0 || r.stopBy != forever || boottime.Now() >= before(r.until, r.setup.Margin):
		r.report(event{Ev: evNotStarted, Number: o.Number, Short: true})
		return
	}
	attr := &syscall.ProcAttr{Dir: o.Spawn.Dir, Env: withEnvironment(o.Spawn.Env), Sys: attributes(nil)}
	for _, fd := range slices.Concat(o.files, r.setup.KeptOpen[:1]) { // a job inherits the lock, but not the liveness socket
		attr.Files = append(attr.Files, uintptr(fd))
	}
	args := make([]string, len(o.Spawn.Args))
	for i, arg := range o.Spawn.Args {
		args[i] = string(arg)
	}
	pid, err := syscall.ForkExec(string(o.Spawn.Path), args, attr)
	if err != nil {
		errno := unix.EIO
		_ = errors.As(err, &errno)
		refuse(errno)
		return
	}
	r.jobs[pid], r.populated = runningJob{number: o.Number, drains: o.Spawn.Drains}, true
	r.report(event{Ev: evStarted, Number: o.Number, PID: pid})
}

func (r *jobRunner) reap() {
	for {
		var status unix.WaitStatus
		var usage unix.Rusage
		pid, err := unix.Wait4(-1, &status, unix.WNOHANG, &usage)
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case err != nil: // ECHILD
			r.populated, r.killRounds = false, 0
			return
		case pid == 0:
			return
		}
		if job, ok := r.jobs[pid]; ok {
			delete(r.jobs, pid)
			how := &Exit{Code: status.ExitStatus(), UserTime: time.Duration(usage.Utime.Nano())}
			if status.Signaled() {
				how.Signal = status.Signal().String()
			}
			r.report(event{Ev: evExited, Number: job.number, Job: how, Killed: r.killRounds > 0 || r.stopBy != forever})
		}
	}
}

// enforce kills the children if their time is over, and returns when it must be called again.
func (r *jobRunner) enforce(now time.Duration) time.Duration {
	stopping := r.stopBy != forever
	if !r.populated {
		if stopping {
			r.until, r.stopBy = 0, forever
			r.report(event{Ev: evEnded, Number: r.stopNumber})
		}
		return forever
	}
	deadline := min(r.stopBy, before(r.until, r.setup.Margin))
	if r.killRounds == 0 && now < deadline && (!stopping || len(r.jobs) > 0) {
		return deadline
	}
	r.killRounds++
	r.killGroups(func(runningJob) bool { return true })
	killChildren()
	if r.killRounds > patientRounds {
		return now + killSlowly
	}
	return now + killEvery
}

func (r *jobRunner) killGroups(selected func(runningJob) bool) {
	for pid, job := range r.jobs {
		if selected(job) {
			_ = unix.Kill(-pid, unix.SIGKILL)
		}
	}
}
