package supervisor

import (
	"time"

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

// mayStart reports whether the term goes on, and its lease is long enough for another job.
func (r *jobRunner) mayStart() bool {
	return r.killRounds == 0 && r.stopBy == forever && boottime.Now() < before(r.until, r.setup.Margin)
}
