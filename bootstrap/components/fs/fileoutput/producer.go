package fileoutput

import (
	"context"
	"fmt"
	"io/fs"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/message"
)

// Producer is the file output as a producer of an adapter file. It writes in the caller's goroutine, because passing a line through the
// goroutines of a Benthos stream takes longer than writing it.
type Producer struct {
	path string
	*output
}

var _ ports.Producer = (*Producer)(nil)

// NewProducer takes the options as YAML.
func NewProducer(path, options string, files fs.FS) (*Producer, error) {
	parsed, err := spec().ParseYAML(options, nil)
	if err != nil {
		return nil, err
	}
	made, err := newOutput(parsed, service.NewFS(files))
	return &Producer{path: path, output: made}, err
}

// Open opens no file: each message names its own.
func (*Producer) Open(context.Context) error { return nil }

// Produce returns when the file has all parts, each behind the other.
func (p *Producer) Produce(ctx context.Context, batch ports.Batch) error {
	own, err := message.Own(batch)
	if err != nil {
		return fmt.Errorf("%s: %w", p.path, err)
	}
	return ports.InTurn(own.Parts(), func(i int) error {
		err := ctx.Err()
		if err == nil {
			err = p.Write(ctx, own.LendRange(i, i+1, p.writes)[0])
		}
		if err != nil {
			return fmt.Errorf("%s: produce: %w", p.path, err)
		}
		return nil
	})
}

// Idempotent returns false: a repeated write appends the line again.
func (p *Producer) Idempotent() bool { return false }
