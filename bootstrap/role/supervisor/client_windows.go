package supervisor

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"
)

const (
	markName = "UNDERSTUDY_COMMAND_ID"
	// byDescent is how the processes of a program are identified: a job object has all descendants.
	byDescent = "job object"
	// destroyTimeout is how long killed processes may take to exit.
	destroyTimeout = 5 * time.Second
)

// shimProcess is the host's end of a shim. On Windows the shim is a goroutine of the host. No process has to outlive the host, because the
// system kills a job object whose owner has exited. In return nothing stops the programs of a host that is frozen.
type shimProcess struct {
	pid  int
	mark string
	// events is closed when the shim has ended.
	events chan event

	shim    *shim
	orders  *queue[order]
	abandon context.CancelFunc
	// ended is closed when the shim has ended, which it does only when it has no processes.
	ended      chan struct{}
	goroutines sync.WaitGroup
}

// takeOver only opens the lock file: the programs of an earlier host were killed with it.
func takeOver(_ context.Context, kind shimKind, dataDir string, _ time.Duration, _ *slog.Logger) (*os.File, error) {
	return os.OpenFile(filepath.Join(dataDir, kind.lock()), os.O_CREATE|os.O_RDWR, 0o600)
}

func launchShim(ctx context.Context, opt Options, kind shimKind, _ *os.File, logLine lineLogger) (*shimProcess, error) {
	alarm, err := newAlarm()
	if err != nil {
		return nil, err
	}
	life, abandon := context.WithCancel(context.WithoutCancel(ctx))
	s := &shim{
		setup:  setup{Kind: kind, StopSignal: opt.Config.StopSignal, StopTimeout: opt.Config.StopTimeout, Margin: kind.margin(opt.Lease)},
		orders: make(chan order), events: newQueue[event](), alarm: alarm, log: opt.Log, trees: map[*tree]struct{}{},
	}
	p := &shimProcess{
		pid: os.Getpid(), mark: rand.Text(), events: make(chan event), shim: s, orders: newQueue[order](), abandon: abandon, ended: make(chan struct{}),
	}
	p.goroutines.Go(func() { p.orders.forward(life, s.orders) })
	p.goroutines.Go(func() { s.events.forward(life, p.events) })
	p.goroutines.Go(func() {
		defer close(p.ended)
		defer s.events.close()
		defer alarm.close()
		serve := func() error { return serveProgram(s, opt.Shim, logLine) }
		if kind == jobsShim {
			serve = func() error { return serveJobs(s) }
		}
		if err := serve(); err != nil {
			opt.Log.Error("the shim has failed", "error", err)
		}
	})
	return p, nil
}

func (*shimProcess) contained() string { return byDescent }

func (p *shimProcess) alive() bool {
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

func (p *shimProcess) order(o order) error {
	if !p.alive() {
		return os.ErrClosed
	}
	p.orders.put(o)
	return nil
}

// send is order with the standard streams of a job, which must stay open until the shim has answered.
func (p *shimProcess) send(o order, files ...*os.File) error {
	if o.Op == opSpawn {
		p.shim.streams.Store(o.Number, files)
	}
	return p.order(o)
}

// end stops a shim whose program is not running.
func (p *shimProcess) end(ctx context.Context) error {
	p.orders.put(order{Op: opEnd})
	select {
	case <-p.ended:
	case <-ctx.Done():
	}
	return p.destroy()
}

// endProgram kills the shim's processes, and returns how many it found.
func (p *shimProcess) endProgram(time.Duration) (found int) {
	for _, t := range p.shim.allTrees() {
		found += t.size()
		t.kill()
	}
	return found
}

// destroy ends the shim and kills all its processes. It may be called more than once.
func (p *shimProcess) destroy() error {
	p.abandon()
	for deadline := time.Now().Add(destroyTimeout); p.alive(); time.Sleep(killEvery) {
		if left := p.endProgram(0); left > 0 && time.Now().After(deadline) {
			return fmt.Errorf("%d processes of the program could not be killed within %s", left, destroyTimeout)
		}
	}
	p.goroutines.Wait()
	return nil
}
