package supervisor

import (
	"errors"
	"io/fs"
	"os/exec"
	"slices"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/internal/boottime"
)

var errJobsShimLost = errors.New("the program was killed, because its shim has died or does not answer")

// jobsClient is the host's side of one shim for jobs. It is safe for concurrent use.
type jobsClient struct {
	shim *shimProcess
	// gone is closed when the shim has exited and its jobs have been killed. err is set before, if some could not be killed.
	gone chan struct{}
	err  error

	mu sync.Mutex
	// The fields below are guarded by mu.

	// jobs receives the events of each job, by number. It is nil when the shim is gone.
	jobs map[uint64]chan event
	last uint64
	// stops are the unconfirmed orders to stop, by number, and stopBy is the earliest deadline among them.
	stops  map[uint64]chan struct{}
	stopBy time.Duration
	// silent counts the health checks since the last event, and late those since stopBy.
	silent, late int
}

func newJobsClient(shim *shimProcess) *jobsClient {
	return &jobsClient{shim: shim, gone: make(chan struct{}), jobs: map[uint64]chan event{}, stops: map[uint64]chan struct{}{}, stopBy: forever}
}

func (c *jobsClient) alive() bool {
	select {
	case <-c.gone:
		return false
	default:
		return true
	}
}

// failure names the processes that survived the death of the shim.
func (c *jobsClient) failure() error {
	if c.alive() {
		return nil
	}
	return c.err
}

// dispatch delivers the events of the shim until it exits, and then kills what it has left.
func (c *jobsClient) dispatch() {
	for e := range c.shim.events {
		c.deliver(e)
	}
	c.err = c.shim.destroy()
	close(c.gone)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, events := range c.jobs {
		close(events)
	}
	c.jobs = nil
	c.confirmStopsLocked(c.last)
}

func (c *jobsClient) deliver(e event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.silent = 0
	if e.Ev == evEnded {
		c.confirmStopsLocked(e.Number)
	} else if events := c.jobs[e.Number]; events != nil {
		events <- e
		if e.Ev != evStarted {
			delete(c.jobs, e.Number)
		}
	}
}

// confirmStopsLocked confirms the orders to stop up to a number.
func (c *jobsClient) confirmStopsLocked(upTo uint64) {
	for number, stopped := range c.stops {
		if number <= upTo {
			close(stopped)
			delete(c.stops, number)
		}
	}
	if len(c.stops) == 0 {
		c.stopBy, c.late = forever, 0
	}
}

// send destroys a shim that does not accept an order, which fails all its jobs.
func (c *jobsClient) send(o order) {
	if c.shim.send(o) != nil {
		_ = c.shim.destroy() // dispatch repeats it, and keeps the error
	}
}

func (c *jobsClient) renew(until time.Duration) { c.send(order{Op: opRenew, Until: until}) }

// stop ends all jobs by the deadline. The channel is closed when they are gone.
func (c *jobsClient) stop(deadline time.Duration) <-chan struct{} {
	stopped := make(chan struct{})
	c.mu.Lock()
	c.last++
	number := c.last
	c.stops[number], c.stopBy = stopped, min(c.stopBy, deadline)
	if c.jobs == nil {
		c.confirmStopsLocked(c.last)
	}
	c.mu.Unlock()
	c.send(order{Op: opStop, Number: number, Deadline: deadline})
	return stopped
}

// checkHealth is called each second during a term, and destroys a shim that is frozen or cannot kill its jobs. It counts calls instead of
// measuring time, because the host itself may have been frozen.
func (c *jobsClient) checkHealth() {
	c.mu.Lock()
	c.silent++
	if boottime.Now() > c.stopBy {
		c.late++
	}
	failed := max(c.silent, c.late) > int(shimTimeout/time.Second)
	c.mu.Unlock()
	if failed {
		_ = c.shim.destroy() // dispatch repeats it, and keeps the error
		return
	}
	c.send(order{Op: opPing})
}

// spawn starts a job. Its errors are those of exec.Cmd.Start, or errShort.
func (c *jobsClient) spawn(job Job, env []string, until time.Duration) (*shimJob, error) {
	cmd := exec.Command(job.Name) // for its search of PATH
	if cmd.Err != nil {
		return nil, cmd.Err
	}
	if err := checkArguments(cmd.Path, job.Args); err != nil {
		return nil, err
	}
	spawn := &spawnOrder{Path: []byte(cmd.Path), Args: [][]byte{[]byte(job.Name)}, Dir: job.Dir, Env: slices.Concat(env, job.Env), Drains: job.Drains}
	for _, arg := range job.Args {
		spawn.Args = append(spawn.Args, []byte(arg))
	}
	p := &shimJob{client: c, events: make(chan event, 2)} // started and exited
	c.mu.Lock()
	if c.jobs == nil {
		c.mu.Unlock()
		return nil, errJobsShimLost
	}
	c.last++
	p.number = c.last
	c.jobs[p.number] = p.events
	c.mu.Unlock()

	err := c.shim.send(order{Op: opSpawn, Number: p.number, Spawn: spawn, Until: until}, job.Stdin, job.Stdout, job.Stderr)
	if errors.Is(err, errTooLong) {
		c.deliver(event{Ev: evNotStarted, Number: p.number})
		return nil, err
	}
	if err != nil {
		_ = c.shim.destroy() // a part of the order may have been written
	}
	switch e, ok := <-p.events; {
	case !ok:
		return nil, errJobsShimLost
	case e.Short:
		return nil, errShort
	case e.Ev == evNotStarted:
		return nil, &fs.PathError{Op: "fork/exec", Path: cmd.Path, Err: e.Errno}
	default:
		p.pid = e.PID
		return p, nil
	}
}

// shimJob is a Process under the shim.
type shimJob struct {
	client *jobsClient
	number uint64
	pid    int
	events chan event
	// afterExpiry returns when the lease has been renewed or the term is over.
	afterExpiry func()
}

func (p *shimJob) PID() int { return p.pid }

func (p *shimJob) Kill() { p.client.send(order{Op: opKill, Number: p.number}) }

func (p *shimJob) Wait() (Exit, error) {
	e, ok := <-p.events
	switch {
	case !ok || e.Job == nil:
		return Exit{}, errJobsShimLost
	case e.Killed && e.Job.Signal != "":
		p.afterExpiry()
		return Exit{}, ErrTermOver
	}
	return *e.Job, nil
}
