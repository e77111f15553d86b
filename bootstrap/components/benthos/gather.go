package benthos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"
	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/components/document"
	"github.com/understudy-ha/understudy/bootstrap/components/message"
)

// Gatherer puts the messages of a workflow into batches by the batching policy of its output, and gives the batches to a Producer
// without that policy. Benthos's own batching cannot be used: it does not say when it has taken a message, and sends the rest only when
// it closes.
type Gatherer struct {
	adapter.Producer
	path    string
	batcher *service.Batcher
	release func(context.Context) error

	// sending keeps the batches in order: one is sent at a time.
	sending sync.Mutex
	mu      sync.Mutex
	waiting []*gathered // the messages in batcher; guarded by mu
	timer   *time.Timer // guarded by mu
}

// gathered is a message in the batcher.
type gathered struct {
	ctx    context.Context //nolint:containedctx // that of its Produce, which waits for result
	parts  int
	result chan error
}

var _ adapter.Connector = (*Gatherer)(nil)

// maxGathered bounds how many messages wait for each other if the policy does not say.
const maxGathered = 1024

// Batching returns the batching policy of an output, and the output without it. policy is nil if the output has none, or has other keys
// beside its type.
func Batching(output *yaml.Node) (policy, rest *yaml.Node) {
	if onlyKey(output) == "" || output.Content[1].Kind != yaml.MappingNode {
		return nil, output
	}
	options := *output.Content[1]
	for i := 0; i+1 < len(options.Content); i += 2 {
		if options.Content[i].Value == "batching" && gathers(options.Content[i+1]) > 0 {
			policy = options.Content[i+1]
			options.Content = slices.Delete(slices.Clone(options.Content), i, i+2)
			rest := *output
			rest.Content = []*yaml.Node{output.Content[0], &options}
			return policy, &rest
		}
	}
	return nil, output
}

// Gathers returns how many messages may have to wait in an output for their batch.
func Gathers(output *yaml.Node) int {
	if policy, _ := Batching(output); policy != nil {
		return gathers(policy)
	}
	return 0
}

func gathers(policy *yaml.Node) (most int) {
	for key, value := range document.Pairs(policy) {
		switch n, _ := strconv.Atoi(value.Value); {
		case key.Value == "count" && n > 1:
			return min(n, 16*maxGathered)
		case key.Value == "byte_size" && n > 0, (key.Value == "period" || key.Value == "check") && value.Value != "":
			most = maxGathered
		}
	}
	return most
}

// NewGatherer takes the policy that Batching has returned, and a producer for the rest of the output.
func NewGatherer(runtime *Runtime, path string, policy *yaml.Node, to adapter.Producer) (*Gatherer, error) {
	batcher, release, err := runtime.batcher(path, policy)
	if err != nil {
		return nil, err
	}
	return &Gatherer{Producer: to, path: path, batcher: batcher, release: release}, nil
}

// batcher makes a batcher. release is called when it has been closed.
func (r *Runtime) batcher(path string, policy *yaml.Node) (batcher *service.Batcher, release func(context.Context) error, err error) {
	fault := func(err error) error { return r.config.Source.Fault(policy.Line, "%s: batching: %v", path, err) }
	text, err := yaml.Marshal(map[string]*yaml.Node{"batching": policy})
	if err != nil {
		return nil, nil, fault(err)
	}
	parsed, err := service.NewConfigSpec().Field(service.NewBatchPolicyField("batching")).ParseYAML(string(text), r.plain)
	if err != nil {
		return nil, nil, fault(err)
	}
	conf, err := parsed.FieldBatchPolicy("batching")
	if err != nil {
		return nil, nil, fault(err)
	}
	l := r.shared
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := r.hostLocked(); err != nil {
		return nil, nil, err
	}
	batcher, err = conf.NewBatcher(r.host.running.Resources())
	if err != nil {
		return nil, nil, fault(err)
	}
	return batcher, r.useLocked(), nil
}

// Produce returns when the batch that the message has come into is delivered, or has failed.
func (g *Gatherer) Produce(ctx context.Context, batch adapter.Batch) error {
	messages, err := message.Lend(batch, message.WritesAnywhere)
	if err != nil {
		return fmt.Errorf("%s: %w", g.path, err)
	}
	workflow := adapter.GatheringOf(ctx)
	own := &gathered{ctx: ctx, parts: len(messages), result: make(chan error, 1)}
	if g.add(message.Placed(messages), own) { //nolint:contextcheck // parts have contexts of their own
		g.flush() //nolint:contextcheck // it is for all that wait. The next message waits, too, and so the order stays
	}
	workflow.Taken()
	select {
	case err := <-own.result:
		return err
	case <-workflow.Last():
		g.flush() //nolint:contextcheck // as above
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case err := <-own.result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// add puts a message into the batcher, and reports whether the batch is full.
func (g *Gatherer) add(messages service.MessageBatch, own *gathered) (full bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.waiting) > 0 && !slices.ContainsFunc(g.waiting, func(w *gathered) bool { return w.ctx.Err() == nil }) {
		_, _ = g.batcher.Flush(own.ctx) // they were given up, and come again if they have to
		g.waiting = g.waiting[:0]
	}
	for _, m := range messages {
		full = g.batcher.Add(m) || full
	}
	g.waiting = append(g.waiting, own)
	if next, timed := g.batcher.UntilNext(); timed && g.timer == nil && !full {
		g.timer = time.AfterFunc(next, g.flush)
	}
	return full
}

// flush sends what has been gathered.
func (g *Gatherer) flush() {
	g.sending.Lock()
	defer g.sending.Unlock()
	g.mu.Lock()
	if g.timer != nil {
		g.timer.Stop()
		g.timer = nil
	}
	waiting := slices.Clone(g.waiting)
	g.waiting = g.waiting[:0]
	if len(waiting) == 0 {
		g.mu.Unlock()
		return
	}
	ctx, cancel := jointContext(waiting)
	defer cancel()
	batch, err := g.batcher.Flush(ctx)
	g.mu.Unlock()
	if err == nil && len(batch) > 0 {
		err = g.send(ctx, batch)
	}
	if err == nil {
		err = ctx.Err()
	}
	parts, named := errors.AsType[*adapter.PartErrors](err)
	total := 0
	for _, w := range waiting {
		total += w.parts
	}
	at := 0
	for _, w := range waiting {
		if named && len(batch) == total { // the batcher's processors have kept the number of parts
			w.result <- errorOfMessage(parts, at, w.parts)
		} else {
			w.result <- err
		}
		at += w.parts
	}
}

// send produces a batch, and repeats that as the workflow says.
func (g *Gatherer) send(ctx context.Context, batch service.MessageBatch) error {
	workflow := adapter.GatheringOf(ctx)
	for try := 0; ctx.Err() == nil; try++ {
		err := g.Producer.Produce(ctx, message.NewBatch(batch))
		if _, named := errors.AsType[*adapter.PartErrors](err); err == nil || named || ctx.Err() != nil {
			return err
		}
		if err := workflow.Repeat(ctx, err, try); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// errorOfMessage picks the failures of one message out of those of its batch. from is the index of the message's first part.
func errorOfMessage(all *adapter.PartErrors, from, parts int) error {
	failed := map[int]error{}
	for i := range parts {
		if err := all.Failed[from+i]; err != nil {
			failed[i] = err
		}
	}
	switch {
	case len(failed) == 0:
		return nil
	case parts == 1:
		return failed[0]
	}
	return &adapter.PartErrors{Failed: failed}
}

// jointContext returns a context that ends when the contexts of all waiting messages have ended.
func jointContext(waiting []*gathered) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(waiting[0].ctx))
	var left atomic.Int64
	left.Store(int64(len(waiting)))
	stops := make([]func() bool, len(waiting))
	for i, w := range waiting {
		stops[i] = context.AfterFunc(w.ctx, func() {
			if left.Add(-1) == 0 {
				cancel()
			}
		})
	}
	return ctx, func() {
		for _, stop := range stops {
			stop()
		}
		cancel()
	}
}

// Unconnected returns why the output has no connection, nil if it has one.
func (g *Gatherer) Unconnected() error { return adapter.MissingConnection(g.Producer) }

// Idempotent is false: a repeated message may come in another batch.
func (g *Gatherer) Idempotent() bool { return false }

// Close closes the output.
func (g *Gatherer) Close(ctx context.Context) error {
	return errors.Join(g.Producer.Close(ctx), g.batcher.Close(ctx), g.release(ctx))
}
