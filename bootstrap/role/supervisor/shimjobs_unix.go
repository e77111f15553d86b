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

func (r *jobRunner) spawn(o order) {
	defer closeDescriptors(o.files)
	refuse := func(errno syscall.Errno) { r.report(event{Ev: evNotStarted, Number: o.Number, Errno: errno}) }
	switch {
	case o.Spawn == nil || len(o.files) != standardStreams || slices.Contains(o.files, -1):
		refuse(unix.EMFILE)
		return
	case !r.mayStart():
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

func (r *jobRunner) killGroups(selected func(runningJob) bool) {
	for pid, job := range r.jobs {
		if selected(job) {
			_ = unix.Kill(-pid, unix.SIGKILL)
		}
	}
}
