package subprocess

import (
	"bufio"
	"context"
	"io"
	"sync/atomic"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/child"
)

// output writes each message as a line to the standard input of a program. A message counts as delivered when it is in the pipe, so the
// program is not killed when the output closes: it reads to the end of its input and exits, and the end of the term waits for that.
type output struct {
	command
	// running is nil while no program runs.
	running atomic.Pointer[child.Piped]
}

func newOutput(parsed *service.ParsedConfig, launcher child.Launcher, log *service.Logger) (*output, error) {
	c, err := newCommand(parsed, launcher, log)
	c.job.Drains = true
	return &output{command: c}, err
}

// Connect implements service.BatchOutput.
func (o *output) Connect(ctx context.Context) error {
	if o.running.Load() != nil {
		return nil
	}
	running, err := child.Start(ctx, o.launcher, o.job)
	if err != nil {
		return err
	}
	o.running.Store(running)
	// These goroutines end with the program, which may outlive the output but not the term.
	go logLines(running.Stdout, func(line []byte) { o.log.Debugf("%s: %s", o.job.Name, line) })
	go logLines(running.Stderr, func(line []byte) { o.log.Warnf("%s: %s", o.job.Name, line) })
	go func() {
		exit, err := running.Wait()
		o.running.CompareAndSwap(running, nil)
		_ = running.Stdin.Close() // Close may have closed it
		if err != nil {
			o.log.Errorf("%s: %v; messages that it had not read are lost", o.job.Name, err)
		} else if exit.Code != 0 {
			o.log.Errorf("%s: %s; messages that it had not read are lost", o.job.Name, exit)
		}
	}()
	return nil
}

// logLines logs a stream to its end, and closes it. A long line is logged in pieces.
func logLines(from io.ReadCloser, log func(line []byte)) {
	defer from.Close()
	for in := bufio.NewReader(from); ; {
		line, _, err := in.ReadLine()
		if err != nil {
			return
		}
		log(line)
	}
}

// WriteBatch implements service.BatchOutput.
func (o *output) WriteBatch(_ context.Context, batch service.MessageBatch) error {
	running := o.running.Load()
	if running == nil {
		return service.ErrNotConnected
	}
	return batch.WalkWithBatchedErrors(func(_ int, m *service.Message) error {
		content, err := m.AsBytes()
		if err == nil {
			_, err = running.Stdin.Write(frame(codecLines, content))
		}
		return err
	})
}

// Close implements service.BatchOutput.
func (o *output) Close(context.Context) error {
	if running := o.running.Swap(nil); running != nil {
		_ = running.Stdin.Close() // the exit of the program may have closed it
	}
	return nil
}
