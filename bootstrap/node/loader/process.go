package loader

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-plugin/runner"

	"github.com/understudy-ha/understudy/bootstrap/internal/closeorder"
	"github.com/understudy-ha/understudy/bootstrap/internal/pipe"
	"github.com/understudy-ha/understudy/plugins/contract"
)

// process is one run of a plugin's program. It takes the place of go-plugin's own runner, which starts the
// process on any thread, sees its end only when its pipes are closed, kills one process and not its group,
// and lets a plugin crash the host with a log line ({"@message": 1} on standard error).
//
// One goroutine, run, owns the process from its start until it is reaped, and waits for the two that read its
// output.
type process struct {
	name, path string
	arguments  []string
	logger     *slog.Logger
	linger     *Linger // nil if the plugin is killed with the host

	output *output
	// guarded waits for the end of the plugin's guard; only run uses it.
	guarded func()

	mu       sync.Mutex // guards what follows
	cmd      *exec.Cmd  // set by prepare, started by run
	begun    bool       // Start was called: exited and done will be closed
	killed   bool       // kill was called while it may have lived
	reaped   bool       // the process id may belong to somebody else by now
	startErr error
	state    *os.ProcessState

	// exited is closed when the process has died, done when its output has been read as well. Both are closed
	// if it could not be started.
	exited, done chan struct{}
	// abandon stops watching an attached process. It is nil for a process that the loader has started.
	abandon func()
}

var _ runner.Runner = (*process)(nil)

func newProcess(name, path string, logger *slog.Logger) *process {
	return &process{
		name: name, path: path, logger: logger, output: newOutput(newRation(logger)),
		exited: make(chan struct{}), done: make(chan struct{}),
	}
}

// prepare sets the command up. environment holds the variables of the contract and of go-plugin.
func (p *process) prepare(environment []string, level slog.Level) {
	cmd := exec.Command(p.path, p.arguments...)
	cmd.Env = slices.Concat(environment, []string{
		contract.EnvParentWatch + "=stdin",
		contract.EnvLogLevel + "=" + contract.LevelName(level),
	})
	cmd.SysProcAttr = processAttributes()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cmd = cmd
}

// Start implements runner.Runner.
func (p *process) Start(context.Context) error {
	p.mu.Lock()
	p.begun = true
	p.mu.Unlock()
	started := make(chan error)
	go p.run(started) //nolint:contextcheck // the process outlives its start, and so does its log
	return <-started
}

// drainTime limits how long the pipes are read after the process has exited. They hold its last output, but a child that has left its
// process group may keep them open.
const drainTime = 100 * time.Millisecond

// dyingTime is how long a process may take to exit after it has closed its pipes or its connection.
const dyingTime = time.Second

// dies reports whether a process that has closed its connection exits on its own. Killing it first would hide the cause of its exit.
func (p *process) dies() bool {
	select {
	case <-p.exited:
		return true
	case <-time.After(dyingTime):
		return false
	}
}

// run starts the process and waits until it has exited.
func (p *process) run(started chan<- error) {
	defer close(p.done)
	// Linux sends the parent-death signal when the thread that started the process exits, which may be long before the host does. So this
	// goroutine keeps its thread.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	pipes, err := p.start()
	if err != nil {
		p.mu.Lock()
		p.startErr = err
		p.mu.Unlock()
		p.output.end()
		close(p.exited)
		started <- err
		return
	}
	defer pipes.closeOurs()
	var reading sync.WaitGroup
	reading.Go(func() {
		p.output.readStdout(pipes.ours.stdout)
		p.dies() // go-plugin kills who will not shake hands
		p.output.end()
	})
	reading.Go(func() { p.output.readStderr(pipes.ours.stderr) })
	started <- nil

	// Standard input must stay open until the plugin has exited: a lingering plugin takes its end as proof that this process has exited.
	release, err := closeorder.Early(pipes.ours.stdin, closeorder.Connection)
	p.reap()
	if err == nil { // otherwise a crash would only have been detected later
		release()
	}
	close(p.exited)
	_ = pipes.ours.stdin.Close() // the guard's end, where the group has not been killed
	p.guarded()
	defer time.AfterFunc(drainTime, func() {
		pipe.AwaitRead(pipes.ours.stdout, pipes.ours.stderr)
		pipes.closeOurs()
	}).Stop()
	reading.Wait()
	p.output.log.tell()
}

// start starts the process, with the plugin's ends of the pipes as its standard streams.
func (p *process) start() (*pipes, error) {
	pipes, err := openPipes()
	if err != nil {
		return nil, err
	}
	defer pipes.closeTheirs()
	p.cmd.Stdin, p.cmd.Stdout, p.cmd.Stderr = pipes.theirs.stdin, pipes.theirs.stdout, pipes.theirs.stderr
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.killed {
		pipes.closeOurs()
		return nil, errGivenUp
	}
	var inherited []*os.File
	p.guarded, inherited = startGuard(p.cmd, p.linger, p.logger)
	err = p.cmd.Start()
	for _, file := range inherited {
		_ = file.Close() // a pipe that this process never wrote to
	}
	if err != nil {
		pipes.closeOurs()
		p.guarded()
		return nil, err
	}
	return pipes, nil
}

var errGivenUp = errors.New("given up before it was started")

// kill ends the process and its group. Safe at any time, and more than once.
func (p *process) kill() {
	if p.abandon != nil {
		p.abandon()
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.reaped {
		return
	}
	p.killed = true
	if p.cmd != nil && p.cmd.Process != nil {
		p.killLocked()
	}
}

// reapLocked reaps a process that has exited. Its id must not be used afterwards.
func (p *process) reapLocked() {
	// The error only repeats the process state.
	_ = p.cmd.Wait()
	p.state, p.reaped = p.cmd.ProcessState, true
}

// pid is 0 before the start.
func (p *process) pid() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cmd == nil || p.cmd.Process == nil {
		return 0
	}
	return p.cmd.Process.Pid
}

// Wait implements runner.Runner.
func (p *process) Wait(context.Context) error {
	<-p.done
	return nil
}

// settled waits until the process has exited and its output is read, and reports whether it was started at all.
func (p *process) settled() bool {
	p.mu.Lock()
	begun := p.begun
	p.mu.Unlock()
	if begun {
		<-p.done
	}
	return begun
}

// Kill implements runner.Runner.
func (p *process) Kill(context.Context) error {
	p.kill()
	return nil
}

// ID implements runner.Runner. The process may have exited, but go-plugin never signals this id: it calls Kill.
func (p *process) ID() string { return strconv.Itoa(p.pid()) }

// Name implements runner.Runner.
func (p *process) Name() string { return p.path }

// Stdout implements runner.Runner. It returns the handshake line, and then EOF.
func (p *process) Stdout() io.ReadCloser { return p.output.hello }

// Stderr implements runner.Runner. It returns an empty reader, because the loader reads standard error itself.
func (p *process) Stderr() io.ReadCloser { return io.NopCloser(strings.NewReader("")) }

// Diagnose implements runner.Runner; see explain.
func (p *process) Diagnose(context.Context) string { return "" }

// PluginToHost implements runner.Runner.
func (p *process) PluginToHost(network, address string) (string, string, error) {
	return network, address, nil
}

// HostToPlugin implements runner.Runner.
func (p *process) HostToPlugin(network, address string) (string, string, error) {
	return network, address, nil
}

// streams are the ends of the three standard streams that one side holds. The plugin's standard input stays open and empty while the host
// runs, so the plugin can detect the host's exit on every system.
type streams struct{ stdin, stdout, stderr *os.File }

func (s streams) close() {
	// Closing a nil file only returns an error.
	_, _, _ = s.stdin.Close(), s.stdout.Close(), s.stderr.Close()
}

type pipes struct{ ours, theirs streams }

func (p *pipes) closeOurs()   { p.ours.close() }
func (p *pipes) closeTheirs() { p.theirs.close() }

func openPipes() (_ *pipes, err error) {
	p := &pipes{}
	defer func() {
		if err != nil {
			p.closeOurs()
			p.closeTheirs()
		}
	}()
	if p.theirs.stdin, p.ours.stdin, err = os.Pipe(); err != nil {
		return nil, err
	}
	if p.ours.stdout, p.theirs.stdout, err = os.Pipe(); err != nil {
		return nil, err
	}
	if p.ours.stderr, p.theirs.stderr, err = os.Pipe(); err != nil {
		return nil, err
	}
	return p, nil
}
