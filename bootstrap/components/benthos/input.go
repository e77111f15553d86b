package benthos

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"
	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/components/guard"
	"github.com/understudy-ha/understudy/bootstrap/components/message"
)

// errNotOpen is returned when a component is used before Open or after Close.
var errNotOpen = errors.New("not open")

// Consumer is a Benthos input, in a stream of its own. An input reads from the moment it is built, so that happens in Open.
type Consumer struct {
	runtime *Runtime
	path    string
	config  *streamConfig
	// answers says that the sender of a message waits for its result.
	answers bool
	// pushed says that a sender pushes the messages and gets no acknowledgement. A message that the input drops is lost.
	pushed bool

	mu    sync.Mutex
	input *stream // guarded by mu; nil when not open
}

var (
	_ adapter.Consumer  = (*Consumer)(nil)
	_ adapter.Connector = (*Consumer)(nil)
)

// NewConsumer takes a resolved configuration that has been checked.
func NewConsumer(runtime *Runtime, path string, node *yaml.Node) (*Consumer, error) {
	d, err := runtime.component(sectionInput, path, node)
	answers := runtime.Forgets(node)
	return &Consumer{runtime: runtime, path: path, config: d, answers: answers, pushed: !answers && runtime.reads(node, pushedInputs)}, err
}

// Open builds the input, which goes on to connect by itself.
func (c *Consumer) Open(context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.input != nil {
		return fmt.Errorf("%s: already open", c.path)
	}
	input, err := c.runtime.open(c.path, c.config) //nolint:contextcheck // What it starts outlives the opening.
	if err != nil {
		return err
	}
	c.input = input
	return nil
}

// Receive waits for the next batch. Its message id is empty: Benthos inputs name no messages, so a message that comes again after it
// was given back looks like a new one.
func (c *Consumer) Receive(ctx context.Context) (*adapter.Delivery, error) {
	c.mu.Lock()
	input := c.input
	c.mu.Unlock()
	if input == nil {
		return nil, fmt.Errorf("%s: %w", c.path, errNotOpen)
	}
	read := input.read
	if adapter.IsLast(ctx) {
		if read = input.readLast; c.pushed {
			read = input.drain
		}
	}
	messages, ack, err := read(ctx)
	if errors.Is(err, service.ErrEndOfInput) {
		return nil, adapter.ErrEndOfInput
	}
	if err != nil {
		return nil, fmt.Errorf("%s: receive: %w", c.path, err)
	}
	guard.Received(messages)
	return &adapter.Delivery{
		Batch: message.NewBatch(messages),
		Settle: func(ctx context.Context, failure error) error {
			if errors.Is(failure, adapter.ErrMirrored) && !c.answers {
				failure = nil // Benthos would bring it again while the workflow stops
			}
			if err := ack(ctx, failure); err != nil {
				return fmt.Errorf("%s: settle: %w", c.path, err)
			}
			return nil
		},
	}, nil
}

// Close waits for what is not settled yet, and for the answers to requests, until ctx ends. The rest is cut off.
func (c *Consumer) Close(ctx context.Context) error {
	c.mu.Lock()
	input := c.input
	c.input = nil
	c.mu.Unlock()
	if input == nil {
		return nil
	}
	defer input.giveBack(ctx)()
	timeout := closeTimeout
	if c.answers {
		timeout = time.Hour // ctx bounds it
	}
	if err := input.stop(ctx, timeout); err != nil {
		return fmt.Errorf("%s: close: %w (a delivery that was never settled keeps an input open)", c.path, err)
	}
	return nil
}

// stopDelay is far longer than an input takes to notice that it has to stop.
const stopDelay = 10 * time.Millisecond

// giveBack gives back what an input has read ahead, until end is called.
func (s *stream) giveBack(ctx context.Context) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	var reading sync.WaitGroup
	reading.Go(func() {
		select { // see awaitQuiet
		case <-time.After(stopDelay):
		case <-ctx.Done():
		}
		for {
			_, ack, err := s.read(ctx)
			if err != nil {
				return
			}
			_ = ack(ctx, adapter.ErrNotTaken)
		}
	})
	return func() {
		cancel()
		reading.Wait()
	}
}

// Unconnected returns why the input has no connection, nil if it has one.
func (c *Consumer) Unconnected() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.input == nil {
		return nil
	}
	return c.input.unconnected()
}

// Redelivers is false: without ids a message that comes again cannot be recognized.
func (c *Consumer) Redelivers() bool { return false }
