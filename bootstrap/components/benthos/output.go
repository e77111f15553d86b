package benthos

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"
	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/components/document"
	"github.com/understudy-ha/understudy/bootstrap/components/message"
)

// Producer is a Benthos output, in a stream of its own. It is built in Open.
type Producer struct {
	runtime *Runtime
	path    string
	config  *streamConfig
	// withdrawable says that nothing of a message has been sent as long as the output has no connection, see withdraw.go.
	withdrawable bool
	// sequential says that it writes to several outputs in turn. Its errors for single parts then come from one output, and the later
	// outputs have none of the parts.
	sequential bool
	// stopsOnCancel says that it ends a write when the produce is cancelled, and reports which parts the receiver has.
	stopsOnCancel bool
	// retriesItself says that it repeats refused writes by itself, see ongoing.
	retriesItself bool
	ongoing       ongoing
	writes        message.Writes
	reach         reach

	// writing is the number of produces under way. leaving is how many of them want to withdraw their message.
	writing, leaving atomic.Int64
	mu               sync.Mutex
	output           *stream // guarded by mu; nil when not open
}

// noStore occurs in the error of sync_response for a message that does not come from a request, or was replayed and so has lost its
// request. Benthos does not export the error; a test checks the text.
const noStore = "result store not found"

var (
	_ adapter.Producer  = (*Producer)(nil)
	_ adapter.Connector = (*Producer)(nil)
)

// NewProducer takes a resolved configuration that has been checked.
func NewProducer(runtime *Runtime, path string, node *yaml.Node) (*Producer, error) {
	d, err := runtime.component(sectionOutput, path, node)
	return &Producer{
		runtime: runtime, path: path, config: d, withdrawable: isWithdrawable(node), sequential: isSequential(node), stopsOnCancel: stopsOnCancel(node), retriesItself: retriesItself(node), writes: outputWrites(node), reach: runtime.outputReach(node),
	}, err
}

// constructible are the outputs that do nothing before the first write, so they can be built as a check.
var constructible = []string{"cache", "file", "http_client", "socket", "websocket"}

// Construct builds the constructible outputs in a resolved node, and returns their faults. Otherwise these would show only when the
// node leads.
func (r *Runtime) Construct(path string, node *yaml.Node) (faults []error) {
	for key, value := range document.Pairs(node) {
		switch {
		case slices.Contains(constructible, key.Value) && value.Kind == yaml.MappingNode:
			one := &yaml.Node{Kind: yaml.MappingNode, Line: key.Line, Content: []*yaml.Node{key, value}}
			if r.Has(one, "processors") { // they may have an effect
				continue
			}
			if err := r.construct(path, one); err != nil {
				faults = append(faults, err)
			}
		case key.Value != "processors" && key.Value != "dynamic" && !slices.Contains(freeKeys, key.Value):
			faults = append(faults, r.Construct(path, value)...)
		}
	}
	if node.Kind == yaml.SequenceNode {
		for _, child := range node.Content {
			faults = append(faults, r.Construct(path, child)...)
		}
	}
	return faults
}

// Open builds the output, which goes on to connect by itself.
func (p *Producer) Open(context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.output != nil {
		return fmt.Errorf("%s: already open", p.path)
	}
	output, err := p.runtime.open(p.path, p.config) //nolint:contextcheck // What it starts outlives the opening.
	if err != nil {
		return err
	}
	p.output = output
	p.ongoing.reset()
	return nil
}

// Produce waits until the output has delivered the batch. When ctx ends first, it gives up; the batch may have
// been handed over already, and may be delivered still.
func (p *Producer) Produce(ctx context.Context, batch adapter.Batch) error {
	// The output gets a copy, because it may still read it after the produce was given up, while the caller changes the batch.
	messages, err := message.Lend(batch, p.writes)
	if err != nil {
		return fmt.Errorf("%s: %w", p.path, err)
	}
	p.mu.Lock()
	output := p.output
	p.mu.Unlock()
	if err = ctx.Err(); output == nil {
		err = errNotOpen
	}
	if err == nil {
		err = p.write(ctx, output, messages)
	}
	if err == nil {
		return nil
	}
	if strings.Contains(err.Error(), noStore) {
		err = fmt.Errorf("%w: %w", adapter.ErrNobodyWaits, err)
	}
	return fmt.Errorf("%s: produce: %w", p.path, err)
}

// write hands a batch to the output, and says which parts of it have failed.
func (p *Producer) write(ctx context.Context, output *stream, messages service.MessageBatch) error {
	p.writing.Add(1)
	defer p.writing.Add(-1)
	if p.retriesItself {
		return p.reach.classify(p.ongoing.write(ctx, output, messages))
	}
	if len(messages) > 1 {
		return p.writeParts(ctx, output, messages)
	}
	if p.withdrawable {
		return p.writeOrWithdraw(ctx, output, messages)
	}
	return p.reach.classify(output.write(ctx, messages))
}

func (p *Producer) writeParts(ctx context.Context, output *stream, messages service.MessageBatch) error {
	if p.stopsOnCancel {
		messages = message.Awaited(ctx, messages)
		var cancel context.CancelFunc
		ctx, cancel = outlasting(ctx, partReportTimeout)
		defer cancel()
	}
	index := messages.Index()
	err := partErrors(output.write(ctx, messages), index, len(messages), p.reach.classify)
	if p.sequential {
		return asBatchError(err)
	}
	return err
}

// partReportTimeout is how long an output may take to report the delivered parts after a produce was cancelled. It needs next to no
// time.
const partReportTimeout = 5 * time.Second

// outlasting returns a context that ends a while after ctx.
func outlasting(ctx context.Context, by time.Duration) (context.Context, context.CancelFunc) {
	longer, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(by, cancel) })
	return longer, func() {
		stop()
		cancel()
	}
}

// stopsOnCancel reports whether an output is an http_client, or a broker that gives each message to one http_client and does not repeat
// it.
func stopsOnCancel(node *yaml.Node) bool {
	switch onlyKey(node) {
	case "http_client":
		return true
	case "broker":
		toOne := false
		for key, value := range document.Pairs(node.Content[1]) {
			switch key.Value {
			case "pattern":
				toOne = value.Value == "greedy" || value.Value == "round_robin"
			case "outputs":
				if slices.ContainsFunc(value.Content, func(output *yaml.Node) bool { return !stopsOnCancel(output) }) {
					return false
				}
			}
		}
		return toOne
	}
	return false
}

// isSequential reports whether an output gives a message to several outputs, one after the other, and stops at the first failure.
func isSequential(node *yaml.Node) bool {
	return node.Value == "fan_out_sequential_fail_fast" || slices.ContainsFunc(node.Content, isSequential)
}

// Close closes the output. A write that was given up and still waits in it for its receiver is not delivered any more.
func (p *Producer) Close(ctx context.Context) error {
	p.mu.Lock()
	output := p.output
	p.output = nil
	p.mu.Unlock()
	if output == nil {
		return nil
	}
	if err := output.stop(ctx, closeTimeout); err != nil {
		return fmt.Errorf("%s: close: %w", p.path, err)
	}
	return nil
}

// Unconnected returns why the output has no connection, nil if it has one.
func (p *Producer) Unconnected() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.output == nil {
		return nil
	}
	return p.output.unconnected()
}

// Idempotent is false: what a second write does is up to the receiver.
func (p *Producer) Idempotent() bool { return false }
