// Package child runs a program for one message, and bounds what it writes by the limit for the result of a step.
package child

import (
	"bytes"
	"context"
	"io"
	"os"
	"os/exec"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/budget"
)

// Command describes one run of a program.
type Command struct {
	Name string
	Args []string
	// Dir is the working directory; "" is that of the node.
	Dir   string
	Input []byte
	// Stderr gets the standard error. If it is nil, the Result has it.
	Stderr io.Writer
	// PipeDelay is how long to wait for children of the program to close its output; 0 is without limit.
	PipeDelay time.Duration
	// Watch, if set, runs beside the process until its context ends, and may kill the process with a reason.
	Watch func(ctx context.Context, pid int, kill context.CancelCauseFunc)
}

// Result is what a run has left, also after an error.
type Result struct {
	Stdout, Stderr []byte
	// State is nil if the program has not started.
	State *os.ProcessState
	// Killed is why the run was ended early: a *budget.LimitError, the reason of Watch, or the cause of the context.
	Killed error
}

// Run runs the program to its end. The error is that of exec.Cmd.Run.
func (c Command) Run(ctx context.Context) (Result, error) {
	running, kill := context.WithCancelCause(ctx)
	defer kill(nil)

	stdout, stderr := &limitedOutput{content: []byte{}, exceeded: kill}, &limitedOutput{exceeded: kill}
	cmd := exec.CommandContext(running, c.Name, c.Args...)
	cmd.Dir, cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = c.Dir, bytes.NewReader(c.Input), stdout, stderr, c.PipeDelay
	if c.Stderr != nil {
		cmd.Stderr = c.Stderr
	}
	var watching sync.WaitGroup
	err := cmd.Start()
	if err == nil {
		if c.Watch != nil {
			watching.Go(func() { c.Watch(running, cmd.Process.Pid, kill) })
		}
		err = cmd.Wait()
	}
	result := Result{Stdout: stdout.content, Stderr: stderr.content, State: cmd.ProcessState, Killed: context.Cause(running)}
	kill(nil)
	watching.Wait()
	return result, err
}

// limitedOutput collects one output of a process up to the limit for the result of a step.
type limitedOutput struct {
	content  []byte
	exceeded context.CancelCauseFunc
}

func (o *limitedOutput) Write(data []byte) (int, error) {
	if err := budget.CheckSize(int64(len(o.content) + len(data))); err != nil {
		o.exceeded(err)
		return 0, err
	}
	o.content = append(o.content, data...)
	return len(data), nil
}
