package subprocess

import (
	"bufio"
	"context"
	"errors"
	"sync/atomic"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/child"
)

// input makes a message of each line that a program writes to its standard output, and logs its standard error.
type input struct {
	command
	restart   bool
	maxBuffer int
	running   atomic.Pointer[process]
}

func newInput(parsed *service.ParsedConfig, launcher child.Launcher, log *service.Logger) (*input, error) {
	in := &input{}
	var errs [3]error
	in.command, errs[0] = newCommand(parsed, launcher, log)
	in.restart, errs[1] = parsed.FieldBool("restart_on_exit")
	in.maxBuffer, errs[2] = parsed.FieldInt("max_buffer")
	return in, errors.Join(errs[:]...)
}

// Connect implements service.Input.
func (in *input) Connect(ctx context.Context) error {
	if in.running.Load() != nil {
		return nil
	}
	running, err := in.start(ctx, bufio.ScanLines, in.maxBuffer)
	if err != nil {
		return err
	}
	_ = running.Stdin.Close() // the program gets no input
	running.readers.Go(func() {
		for line := range running.stderr {
			in.log.Errorf("%s: %s", in.job.Name, line)
		}
	})
	in.running.Store(running)
	return nil
}

// Read implements service.Input.
func (in *input) Read(ctx context.Context) (*service.Message, service.AckFunc, error) {
	running := in.running.Load()
	if running == nil {
		return nil, nil, service.ErrNotConnected
	}
	select {
	case line, ok := <-running.stdout:
		if ok {
			return service.NewMessage(line), func(context.Context, error) error { return nil }, nil
		}
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
	select {
	case <-running.exited:
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
	if err := errors.Join(running.readErr, running.waitErr); err != nil {
		in.log.Errorf("%s: %v", in.job.Name, err)
	} else if running.exit.Code != 0 {
		in.log.Errorf("%s: %s", in.job.Name, running.exit)
	}
	_ = in.Close(ctx) // it has exited
	// A program that its shim has killed had not reached the end of its output.
	if in.restart || running.waitErr != nil {
		return nil, nil, service.ErrNotConnected
	}
	return nil, nil, service.ErrEndOfInput
}

// Close implements service.Input.
func (in *input) Close(ctx context.Context) error {
	if running := in.running.Swap(nil); running != nil {
		return running.stop(ctx)
	}
	return nil
}
