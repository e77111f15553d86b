package subprocess

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/child"
	"github.com/understudy-ha/understudy/bootstrap/components/message"
)

// rejectionTime is how long further lines on standard error belong to a rejection.
const rejectionTime = time.Second

// maxReason bounds the text of a rejection.
const maxReason = 64 << 10

// processor sends each message to a program that keeps running, and reads its answer. The first message starts the program.
type processor struct {
	command
	send      string
	split     bufio.SplitFunc
	maxBuffer int
	// turn holds the process while no message is using it. The value is nil if no program runs.
	turn chan *process
}

func newProcessor(parsed *service.ParsedConfig, launcher child.Launcher, log *service.Logger) (*processor, error) {
	p := &processor{turn: make(chan *process, 1)}
	p.turn <- nil
	var errs [7]error
	p.command, errs[0] = newCommand(parsed, launcher, log)
	p.maxBuffer, errs[1] = parsed.FieldInt("max_buffer")
	p.send, errs[2] = parsed.FieldString("codec_send")
	_, errs[3] = splitter(p.send)
	var receive string
	receive, errs[4] = parsed.FieldString("codec_recv")
	p.split, errs[5] = splitter(receive)
	_, errs[6] = exec.LookPath(p.job.Name)
	return p, errors.Join(errs[:]...)
}

// Process implements service.Processor.
func (p *processor) Process(ctx context.Context, m *service.Message) (service.MessageBatch, error) {
	content, err := m.AsBytes()
	if err != nil {
		return nil, err
	}
	var running *process
	select {
	case running = <-p.turn:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	defer func() { p.turn <- running }()
	if running != nil && running.hasExited() {
		p.log.Warnf("%s has exited (%s), and is started again", p.job.Name, running.exit)
		_ = running.stop(ctx) // it has exited
		running = nil
	}
	if running == nil {
		if running, err = p.start(ctx, p.split, p.maxBuffer); err != nil {
			return nil, &message.ExternalError{Err: err}
		}
	}
	// The program is killed when the step is interrupted, because its late answer would be taken for that of the next message.
	current := running
	uninterrupted := context.AfterFunc(ctx, func() { _ = current.stop(ctx) })
	result, err := p.exchange(running, content)
	_, rejected := errors.AsType[rejection](err)
	if !uninterrupted() || err != nil && !rejected {
		_ = running.stop(ctx) // it exits without being waited for
		running = nil
		return nil, &message.ExternalError{Err: fmt.Errorf("%s: %w", p.job.Name, cmp.Or(ctx.Err(), err))}
	}
	if err != nil {
		return nil, err
	}
	m.SetBytes(result)
	return service.MessageBatch{m}, nil
}

// exchange returns the answer to a message. With the codec lines, each line of the message is a request, and a final line break is kept.
func (p *processor) exchange(running *process, content []byte) ([]byte, error) {
	if p.send != codecLines {
		return request(running, frame(p.send, content))
	}
	body, terminated := bytes.CutSuffix(content, []byte{'\n'})
	var result []byte
	for line := range bytes.SplitSeq(body, []byte{'\n'}) {
		answer, err := request(running, frame(codecLines, line))
		if err != nil {
			return nil, err
		}
		result = append(append(result, answer...), '\n')
	}
	if !terminated {
		result = result[:len(result)-1]
	}
	return result, nil
}

// rejection is what a program has answered on standard error.
type rejection string

func (r rejection) Error() string {
	return cmp.Or(string(r), "the program has rejected the message without a reason")
}

var errExited = errors.New("the program has exited without an answer")

func request(running *process, data []byte) ([]byte, error) {
	_, _ = running.Stdin.Write(data) // if the program has exited, its output ends
	for stderr := running.stderr; ; {
		select {
		case answer, ok := <-running.stdout:
			if !ok {
				return nil, cmp.Or(running.readErr, errExited)
			}
			return answer, nil
		case reason, ok := <-stderr:
			if ok {
				return nil, readRejection(running, reason)
			}
			stderr = nil
		}
	}
}

// readRejection collects the rest of a reason. A program that exits meanwhile has not rejected the message, but failed.
func readRejection(running *process, reason []byte) error {
	over := time.NewTimer(rejectionTime)
	defer over.Stop()
	for {
		select {
		case more, ok := <-running.stderr:
			if !ok {
				return fmt.Errorf("%w: %s", errExited, reason)
			}
			if len(reason) < maxReason {
				reason = append(reason, more...)
			}
		case <-over.C:
			return rejection(reason)
		}
	}
}

// Close implements service.Processor.
func (p *processor) Close(ctx context.Context) error {
	select {
	case running := <-p.turn:
		p.turn <- nil
		if running == nil {
			return nil
		}
		return running.stop(ctx)
	case <-ctx.Done():
		return ctx.Err()
	}
}
