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

// Result is what a run has left.
type Result struct {
	// Stdout and Stderr are nil if the program was killed for the reason in Killed.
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

	stdout, stderr := &limitedOutput{exceeded: kill}, &limitedOutput{exceeded: kill}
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
	result := Result{State: cmd.ProcessState, Killed: context.Cause(running)}
	if err == nil || result.Killed == nil {
		result.Stdout, result.Stderr = bytes.Join(stdout.chunks, nil), bytes.Join(stderr.chunks, nil)
	}
	kill(nil)
	watching.Wait()
	return result, err
}

// minChunk keeps a program that writes single bytes from making a chunk of each.
const minChunk = 4096

// limitedOutput collects one output of a process up to the limit for the result of a step.
type limitedOutput struct {
	// chunks are joined at the end: one growing slice would take several times the limit.
	chunks   [][]byte
	size     int64
	exceeded context.CancelCauseFunc
}

func (o *limitedOutput) Write(data []byte) (int, error) {
	o.size += int64(len(data))
	if err := budget.CheckSize(o.size); err != nil {
		o.exceeded(err)
		return 0, err
	}
	if last := len(o.chunks) - 1; last >= 0 && len(o.chunks[last]) < minChunk {
		o.chunks[last] = append(o.chunks[last], data...)
	} else {
		o.chunks = append(o.chunks, bytes.Clone(data))
	}
	return len(data), nil
}
