package supervisor

import (
	"context"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"syscall"
	"time"
)

// Job is a program that a workflow starts.
type Job struct {
	// Name is a path, or a name in PATH.
	Name string
	Args []string
	// Dir is the working directory; empty for that of the node.
	Dir string
	// Env has additional environment variables, as NAME=value.
	Env []string
	// The standard streams must all be set. The caller closes them when Launch has returned.
	Stdin, Stdout, Stderr *os.File
	// Drains is for a program whose input holds acknowledged messages. When the term ends, it gets time to read its input to the end and to
	// exit, within the lease. Any other job is killed at once.
	Drains bool
}

// Launcher starts jobs. It is safe for concurrent use.
type Launcher interface {
	// Prepare announces that jobs will be launched, so that the first one starts without delay. It does not block.
	Prepare()
	// Launch starts a job. ctx bounds only the start.
	Launch(ctx context.Context, job Job) (Process, error)
}

// Process is a job that has been started.
type Process interface {
	PID() int
	// Wait must be called once. An error means that the job was killed and its exit status is unknown or meaningless.
	Wait() (Exit, error)
	// Kill kills the job and its process group. It has no effect after the exit.
	Kill()
}

// Exit is how a job has exited.
type Exit struct {
	// Code is -1 after a signal, which Signal describes.
	Code   int    `json:"code"`
	Signal string `json:"signal,omitempty"`
	// UserTime is the processor time that the job spent in user mode.
	UserTime time.Duration `json:"user_time,omitempty"`
}

// String returns the same text as os.ProcessState.
func (e Exit) String() string {
	if e.Signal != "" {
		return "signal: " + e.Signal
	}
	return "exit status " + strconv.Itoa(e.Code)
}

// Direct is a Launcher without a shim and without a term, for checks and tests of an adapter outside of a node.
type Direct struct {
	// Env are NAME=value in addition to the environment of this process.
	Env []string
}

// Prepare implements Launcher.
func (Direct) Prepare() {}

// Launch implements Launcher.
func (d Direct) Launch(ctx context.Context, job Job) (Process, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	running, kill := context.WithCancel(context.WithoutCancel(ctx))
	cmd := exec.CommandContext(running, job.Name, job.Args...)
	cmd.Dir, cmd.Stdin, cmd.Stdout, cmd.Stderr = job.Dir, job.Stdin, job.Stdout, job.Stderr
	cmd.Env = slices.Concat(cmd.Environ(), d.Env, job.Env)
	release, err := startAsGroup(cmd)
	if err != nil {
		kill()
		return nil, err
	}
	return &directProcess{cmd: cmd, kill: kill, release: release}, nil
}

type directProcess struct {
	cmd     *exec.Cmd
	kill    context.CancelFunc
	release func()
}

func (p *directProcess) PID() int { return p.cmd.Process.Pid }

func (p *directProcess) Kill() { p.kill() }

func (p *directProcess) Wait() (Exit, error) {
	defer p.kill()
	defer p.release()
	err := p.cmd.Wait()
	state := p.cmd.ProcessState
	if state == nil {
		return Exit{}, err
	}
	how := Exit{Code: state.ExitCode(), UserTime: state.UserTime()}
	if status, ok := state.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		how.Signal = status.Signal().String()
	}
	return how, nil
}
