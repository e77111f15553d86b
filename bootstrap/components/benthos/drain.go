package benthos

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"
	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
)

// An input that is asked to stop drops the message that it is reading or holding (AsyncReader.loop, v4.60.0). So it is stopped while it
// waits for its source.
const (
	// sourceSilence is the idle time after which a source counts as drained. It is far longer than a message takes to arrive, unless it
	// passes processors.
	sourceSilence = 20 * time.Millisecond
	// maxSourceWait bounds the sum of the waits for a source that keeps sending.
	maxSourceWait = 250 * time.Millisecond
	// maxDrain bounds the whole drain, including the time that the workflow takes for the messages.
	maxDrain = 2 * time.Second
	// flushTimeout is how long a stopped input may take to pass on its last batch, or a message that is in its processors.
	flushTimeout = time.Second
)

// inputTraits determine how an input is stopped.
type inputTraits struct {
	// pushed says that a sender pushes the messages and gets no acknowledgement. A message that the input drops is lost.
	pushed bool
	// flushes says that the input passes on an incomplete batch when it is stopped.
	flushes bool
	// processes says that a pushed input has processors inside.
	processes bool
}

// drain reads the last messages of an input whose workflow stops. Only the goroutine that receives uses it.
type drain struct {
	inputTraits
	input *stream
	log   *slog.Logger

	began   time.Time
	waited  time.Duration
	stopped bool
	warned  bool
}

// read returns what the source has sent, and stops the input when the source is silent.
func (d *drain) read(ctx context.Context) (service.MessageBatch, service.AckFunc, error) {
	if d.began.IsZero() {
		d.began = time.Now()
	}
	if d.pushed && !d.stopped {
		if d.waited >= maxSourceWait || time.Since(d.began) >= maxDrain {
			d.warnBusy()
		} else if batch, ack, err := d.readSource(ctx); !errors.Is(err, context.DeadlineExceeded) {
			return batch, ack, err
		}
	}
	if !d.stopped {
		d.stopped = true
		d.input.awaitQuiet()
		go func() { _ = d.input.running.Stop(context.WithoutCancel(ctx)) }() // it ends when all is settled; stream.stop waits for that
	}
	timeout := stopDelay
	if d.flushes || d.processes {
		timeout = flushTimeout
	}
	batch, ack, err := d.readWithin(ctx, timeout)
	if err == nil && d.pushed && !d.flushes { // the source only seemed silent
		d.warnBusy()
	}
	return batch, ack, err
}

// warnBusy logs once that the input was stopped before its source was silent.
func (d *drain) warnBusy() {
	if !d.warned {
		d.warned = true
		d.log.Warn("the input is stopped while its source is still busy; what was sent and not yet read is lost")
	}
}

// readSource reads from an input that is still running.
func (d *drain) readSource(ctx context.Context) (service.MessageBatch, service.AckFunc, error) {
	defer func(since time.Time) { d.waited += time.Since(since) }(time.Now())
	if d.processes {
		return d.readWithin(ctx, maxSourceWait)
	}
	return d.readWithin(ctx, sourceSilence)
}

// readWithin replaces the deadline of ctx, which allows only for a message that is ready, by a timeout.
func (d *drain) readWithin(ctx context.Context, timeout time.Duration) (service.MessageBatch, service.AckFunc, error) {
	if err := ctx.Err(); errors.Is(err, context.Canceled) {
		return nil, nil, err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	return d.input.read(ctx)
}

// flushAtStop returns a copy of an input that passes on an incomplete batch when it is stopped, and whether it has a batching policy. key is
// the key of node in its parent.
//
// Benthos flushes when the inputs below the policy have closed, and they close when their messages are acknowledged, so each waits for
// the other (batcher.Impl.loop, v4.60.0). A read_until in between closes without waiting.
func flushAtStop(key string, node *yaml.Node) (result *yaml.Node, batches bool) {
	if key == "processors" || document.HasUserKeys(key) {
		return node, false
	}
	out := *node
	out.Content = slices.Clone(node.Content)
	for i, child := range node.Content {
		inner := ""
		if node.Kind == yaml.MappingNode && i%2 == 1 {
			inner = node.Content[i-1].Value
		}
		var below bool
		out.Content[i], below = flushAtStop(inner, child)
		batches = batches || below
		switch {
		case key == "batched" && inner == "child":
			out.Content[i], batches = closingAtOnce(out.Content[i], below), true
		case key == "broker" && inner == "inputs" && hasKey(node, "batching"):
			for j, input := range out.Content[i].Content {
				out.Content[i].Content[j] = closingAtOnce(input, below)
			}
			batches = true
		}
	}
	return &out, batches
}

// closingAtOnce wraps an input in a read_until that never ends it. An input that batches is left alone, because the wrapper would discard
// its batch without a trace.
func closingAtOnce(input *yaml.Node, batches bool) *yaml.Node {
	if batches {
		return input
	}
	text := func(value string) *yaml.Node { return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: value} }
	options := &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{text("check"), text("false"), text("input"), input}}
	return &yaml.Node{Kind: yaml.MappingNode, Line: input.Line, Content: []*yaml.Node{text("read_until"), options}}
}

func hasKey(node *yaml.Node, name string) bool {
	for key := range document.Pairs(node) {
		if key.Value == name {
			return true
		}
	}
	return false
}
