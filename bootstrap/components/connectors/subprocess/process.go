package subprocess

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/child"
	"github.com/understudy-ha/understudy/bootstrap/role/supervisor"
)

// process is one run of the program of a consumer or a service, with its output split into records.
type process struct {
	*child.Piped
	// stdout and stderr are closed at the end of their streams. readErr is set before stdout is closed.
	stdout, stderr chan []byte
	readErr        error
	// exited is closed when exit and waitErr are set.
	exited  chan struct{}
	exit    supervisor.Exit
	waitErr error

	abandoned chan struct{}
	abandon   sync.Once
	readers   sync.WaitGroup
}

func (c *command) start(ctx context.Context, split bufio.SplitFunc, maxBuffer int) (*process, error) {
	piped, err := child.Start(ctx, c.launcher, c.job)
	if err != nil {
		return nil, err
	}
	p := &process{Piped: piped, stdout: make(chan []byte), stderr: make(chan []byte), exited: make(chan struct{}), abandoned: make(chan struct{})}
	go func() { // stop waits for it
		defer close(p.exited)
		p.exit, p.waitErr = p.Wait()
	}()
	p.readers.Go(func() {
		defer close(p.stdout)
		if p.readErr = p.read(p.Stdout, p.stdout, split, maxBuffer); errors.Is(p.readErr, bufio.ErrTooLong) {
			p.readErr = fmt.Errorf("its output has a message of more than %d bytes; raise max_buffer", maxBuffer)
		}
		if p.readErr != nil {
			p.Kill() // it may be blocked on its output, and a writer on its input
		}
	})
	p.readers.Go(func() {
		defer close(p.stderr)
		// A line that is too long ends the scan. The rest of it is read as another line.
		for errors.Is(p.read(p.Stderr, p.stderr, bufio.ScanLines, max(maxBuffer, bufio.MaxScanTokenSize)), bufio.ErrTooLong) {
			c.log.Warn(c.about("a line on standard error is too long, and was cut"))
		}
	})
	return p, nil
}

// read sends the records of a stream. A last line without a line break counts only if the program was not killed: it may be half a message.
func (p *process) read(from io.Reader, to chan<- []byte, split bufio.SplitFunc, maxBuffer int) error {
	scanner := bufio.NewScanner(from)
	scanner.Buffer(nil, maxBuffer)
	unterminated := false
	scanner.Split(func(data []byte, atEOF bool) (int, []byte, error) {
		advance, token, err := split(data, false)
		if token == nil && err == nil && atEOF {
			unterminated = true
			return split(data, true)
		}
		return advance, token, err
	})
	for scanner.Scan() {
		if unterminated && p.wasKilled() {
			break
		}
		select {
		case to <- bytes.Clone(scanner.Bytes()):
		case <-p.abandoned:
			return nil
		}
	}
	return scanner.Err()
}

// wasKilled waits for the exit.
func (p *process) wasKilled() bool {
	select {
	case <-p.exited:
		return p.waitErr != nil || p.exit.Signal != ""
	case <-p.abandoned:
		return true
	}
}

// takeOutput discards a record that is waiting on standard output, and reports whether there was one.
func (p *process) takeOutput() bool {
	select {
	case _, ok := <-p.stdout:
		return ok
	default:
		return false
	}
}

func (p *process) hasExited() bool {
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}

// stop kills the program, and waits for its exit until ctx ends.
func (p *process) stop(ctx context.Context) error {
	p.abandon.Do(func() {
		close(p.abandoned)
		p.Kill()
		p.ClosePipes()
	})
	p.readers.Wait()
	select {
	case <-p.exited:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
