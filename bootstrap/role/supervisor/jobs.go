package supervisor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/internal/boottime"
)

// drainTimeout is how long a job that drains may go on when the role is lost or the host has crashed. The lease may end it sooner.
const drainTimeout = 2 * time.Second

var errNoTerm = errors.New("programs of workflows run only on the master")

// ErrTermOver is the result of a job that was killed with the term or its lease. If the lease has been renewed, the next launch succeeds.
var ErrTermOver = errors.New("the program was killed, because the term or its lease has ended")

// Jobs is the Launcher of a node. It runs all jobs under one shim, which kills them and their descendants when the term ends, when the host
// exits, and before a lease ends that is not renewed. The shim is started on demand and serves all later terms.
//
// Start and Stop are called in turn by one goroutine, and Close last.
type Jobs struct {
	// OnUse, if not nil, is called before a shim is started. It must be set before the first call of a method.
	OnUse func()

	opt Options
	// life ends with Close, which waits for background.
	life       context.Context
	end        context.CancelFunc
	background sync.WaitGroup
	preparing  sync.Once

	// launching is held while a shim is started.
	launching sync.Mutex

	mu     sync.Mutex
	client *jobsClient // guarded by mu; nil before the first shim
	term   *jobsTerm   // guarded by mu; nil between terms
}

// jobsTerm is the state of Jobs during one term.
type jobsTerm struct {
	Mastership
	// cancel ends Context; launches waits for the calls of Launch that began in this term.
	cancel   context.CancelCauseFunc
	launches sync.WaitGroup
	// watching starts watch at the first job, so that a term without jobs costs nothing.
	watching sync.Once
	watched  sync.WaitGroup
	// stop has the deadline that Stop was given; err is the result of watch.
	stop chan time.Duration
	err  error
}

// NewJobs returns a Launcher that has started nothing. It ignores opt.Config.
func NewJobs(opt Options) *Jobs {
	opt.Config = Config{StopTimeout: drainTimeout}
	j := &Jobs{opt: opt}
	j.life, j.end = context.WithCancel(context.Background())
	return j
}

// Prepare implements Launcher: it starts the shim while the node is still a standby.
func (j *Jobs) Prepare() {
	j.preparing.Do(func() {
		j.background.Go(func() { _, _ = j.connect() }) // Launch tries again, and reports the error
	})
}

// connect returns the client of a running shim.
func (j *Jobs) connect() (*jobsClient, error) {
	j.launching.Lock()
	defer j.launching.Unlock()
	if c := j.current(); c != nil && c.alive() {
		return c, nil
	}
	if j.OnUse != nil {
		j.OnUse()
	}
	shim, err := launchLocked(j.life, j.opt, jobsShim)
	if err != nil {
		return nil, fmt.Errorf("start the shim for the programs of workflows: %w", err)
	}
	c := newJobsClient(shim)
	j.background.Go(c.dispatch)
	j.mu.Lock()
	defer j.mu.Unlock()
	j.client = c
	return c, nil
}

func (j *Jobs) current() *jobsClient {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.client
}

// Init has nothing to do: Prepare starts the shim if a workflow needs it.
func (*Jobs) Init(context.Context) error { return nil }

// Failed never has an error: a job that fails is a failure of its step.
func (*Jobs) Failed() <-chan error { return nil }

// Start lets jobs run in a term.
func (j *Jobs) Start(_ context.Context, m Mastership) error {
	t := &jobsTerm{Mastership: m, stop: make(chan time.Duration, 1)}
	t.Context, t.cancel = context.WithCancelCause(m.Context)
	j.mu.Lock()
	defer j.mu.Unlock()
	j.term = t
	return nil
}

// Launch implements Launcher. It fails outside of a term, and waits while the lease has lapsed.
func (j *Jobs) Launch(ctx context.Context, job Job) (Process, error) {
	j.mu.Lock()
	t := j.term
	if t != nil {
		t.launches.Add(1)
		defer t.launches.Done()
	}
	j.mu.Unlock()
	if t == nil {
		return nil, errNoTerm
	}
	awaitLease := func(ctx context.Context) (time.Duration, error) {
		return t.awaitLease(ctx, j.opt.Clock, jobsShim.margin(j.opt.Lease))
	}
	for {
		c, err := j.connect()
		if err != nil {
			return nil, err
		}
		until, err := awaitLease(ctx)
		if err != nil {
			return nil, err
		}
		t.watching.Do(func() { t.watched.Go(func() { t.err = j.watch(t) }) })
		p, err := c.spawn(job, slices.Concat(t.environment(), j.opt.environment(c.shim.mark)), until)
		if err == nil {
			// Otherwise the workflow would handle the kill as a failure of the step, in the last moments of its lease.
			p.afterExpiry = func() { _, _ = awaitLease(j.life) }
			return p, nil
		}
		if !errors.Is(err, errShort) {
			return nil, err
		}
		select { // the shim is still killing the jobs of a lease that lapsed
		case <-time.After(killEvery):
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// watch forwards the renewals of the lease to the shim, and ends the jobs with the term.
func (j *Jobs) watch(t *jobsTerm) error {
	margin := jobsShim.margin(j.opt.Lease)
	overdue, health := time.NewTimer(forever), time.NewTicker(time.Second)
	defer overdue.Stop()
	defer health.Stop()
	renew := func() <-chan struct{} {
		until, renewed := t.until(j.opt.Clock)
		j.current().renew(until)
		overdue.Reset(timeTo(before(until, margin/2)))
		return renewed
	}
	lost, renewed := t.Context.Done(), renew()
	var stopped <-chan struct{}
	var stopping *jobsClient
	for {
		select {
		case <-renewed:
			renewed = renew()
		case <-overdue.C:
			// The shim may be frozen. If it is not, nothing is left to kill.
			if until, _ := t.until(j.opt.Clock); boottime.Now() >= until-margin/2 {
				j.current().shim.endProgram(margin / 2)
			}
		case <-health.C:
			j.current().checkHealth()
		case <-lost:
			lost = nil
			if !errors.Is(context.Cause(t.Context), ErrTermOver) { // Stop has a deadline of its own
				j.current().stop(boottime.Now() + drainTimeout)
			}
		case deadline := <-t.stop:
			stopping = j.current()
			stopped = stopping.stop(deadline)
		case <-stopped:
			return stopping.failure()
		}
	}
}

// Stop kills all jobs and their descendants. Jobs that drain may go on until ctx ends. Nothing is left when Stop returns without an error.
func (j *Jobs) Stop(ctx context.Context) error {
	j.mu.Lock()
	t := j.term
	j.term = nil
	j.mu.Unlock()
	if t == nil {
		return nil
	}
	t.cancel(ErrTermOver)
	t.launches.Wait()
	t.stop <- deadlineOf(ctx, boottime.Now()+drainTimeout)
	t.watched.Wait()
	return t.err
}

// Close stops the jobs and the shim.
func (j *Jobs) Close(ctx context.Context) error {
	err := j.Stop(ctx)
	j.preparing.Do(func() {})
	j.end()
	j.launching.Lock()
	c := j.current()
	j.launching.Unlock()
	if c != nil {
		err = errors.Join(err, c.shim.end(ctx))
	}
	j.background.Wait()
	return err
}
