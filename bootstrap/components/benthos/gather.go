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

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Gatherer puts the messages of a workflow into batches by the batching policy of its output, and gives the batches to a Producer without
// that policy. Benthos's own batching cannot be used: it does not report when it has taken a message, and sends the rest only when it
// closes.
type Gatherer struct {
	ports.Producer
	path string
	// trigger determines when a batch is full or due. It has no processors, so that it can be emptied when a message is taken out. batcher
	// runs the policy's processors over a batch.
	trigger, batcher *service.Batcher
	release          func(context.Context) error
	// most is how many messages the workflow lets wait. Without a period they are a full batch, since no more can come.
	most int

	// sending keeps the batches in order: one is sent at a time.
	sending sync.Mutex
	// left says that a batch was left unsent at a stop, so that later ones must not overtake it. Guarded by sending.
	left    bool
	mu      sync.Mutex
	waiting []*gathered // the messages in trigger; guarded by mu
	timer   *time.Timer // guarded by mu
}

// gathered is a message that waits for its batch.
type gathered struct {
	ctx    context.Context // that of its Produce, which waits for result
	parts  service.MessageBatch
	result chan error
}

// isGivenUp reports whether its Produce has returned. Such a message is not sent: it has been dropped or stored, or is redelivered.
func (w *gathered) isGivenUp() bool { return w.ctx.Err() != nil }

// maxGathered bounds how many messages wait for each other if the policy sets no count.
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

// WaitsForEver reports whether an output has a batching policy without a period inside of it, or in a resource. The workflow cannot gather
// messages for that, so it may wait for more than the workflow has in flight.
func (r *Runtime) WaitsForEver(output *yaml.Node, isBranch bool) bool {
	if !isBranch {
		_, output = Batching(output)
	}
	return slices.ContainsFunc(r.WithResources(output), func(node *yaml.Node) bool {
		for key, value := range document.Within(node) {
			if key.Value == "batching" && gathers(value) > 0 && !hasText(value, "period") {
				return true
			}
		}
		return false
	})
}

// untimedWait is how long a message may wait for a batch without a period before it is overdue.
const untimedWait = 15 * time.Minute

// longestPeriod returns the longest period of the batching policies that Benthos applies inside an output, or 0.
func (r *Runtime) longestPeriod(output *yaml.Node) (longest time.Duration) {
	for _, node := range r.WithResources(output) {
		for key, policy := range document.Within(node) {
			if key.Value != "batching" {
				continue
			}
			for option, value := range document.Pairs(policy) {
				if period, err := time.ParseDuration(value.Value); err == nil && option.Value == "period" {
					longest = max(longest, period)
				}
			}
		}
	}
	return longest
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
func NewGatherer(runtime *Runtime, path string, policy *yaml.Node, to ports.Producer, strict bool) (*Gatherer, error) {
	fault := func(err error) error { return runtime.config.Source.Fault(policy.Line, "%s: batching: %v", path, err) }
	guarded := runtime.guards.Output(policy, false)
	if strict {
		guarded = runtime.guards.StrictOutput(policy, false)
	}
	text, err := yaml.Marshal(map[string]*yaml.Node{"batching": guarded})
	if err != nil {
		return nil, fault(err)
	}
	parsed, err := service.NewConfigSpec().Field(service.NewBatchPolicyField("batching")).ParseYAML(string(text), runtime.running)
	if err != nil {
		return nil, fault(err)
	}
	conf, err := parsed.FieldBatchPolicy("batching")
	if err != nil {
		return nil, fault(err)
	}
	runtime.shared.mu.Lock()
	defer runtime.shared.mu.Unlock()
	if err := runtime.hostLocked(); err != nil {
		return nil, err
	}
	g, resources := &Gatherer{Producer: to, path: path, most: gathers(policy)}, runtime.host.running.Resources()
	limits := service.BatchPolicy{ByteSize: conf.ByteSize, Count: conf.Count, Check: conf.Check, Period: conf.Period}
	if g.trigger, err = limits.NewBatcher(resources); err != nil {
		return nil, fault(err)
	}
	conf.ByteSize, conf.Count, conf.Check, conf.Period = 0, 1, "", ""
	if g.batcher, err = conf.NewBatcher(resources); err != nil {
		return nil, fault(err)
	}
	g.release = runtime.useLocked()
	return g, nil
}

// Produce returns when the batch that the message has come into is delivered, or has failed.
func (g *Gatherer) Produce(ctx context.Context, batch ports.Batch) error {
	messages, err := message.Lend(batch, message.WritesAnywhere)
	if err != nil {
		return fmt.Errorf("%s: %w", g.path, err)
	}
	workflow := ports.CallOf(ctx).Gathering
	own := &gathered{ctx: ctx, parts: message.Placed(messages), result: make(chan error, 1)}
	if g.add(own) { //nolint:contextcheck // the trigger does nothing that could be cancelled
		g.flush() //nolint:contextcheck // it is for all that wait. The next message waits, too, and so the order stays
	}
	workflow.Taken()
	select {
	case err := <-own.result:
		return err
	case <-workflow.Starved():
		g.flush() //nolint:contextcheck // as above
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

// add puts a message into the next batch, and reports whether that is full.
func (g *Gatherer) add(own *gathered) (full bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	uncounted := len(g.waiting)
	if slices.ContainsFunc(g.waiting, (*gathered).isGivenUp) {
		g.waiting, uncounted = g.takeLocked(), 0
	}
	g.waiting = append(g.waiting, own)
	for _, w := range g.waiting[uncounted:] {
		for _, part := range w.parts {
			full = g.trigger.Add(part) || full
		}
	}
	next, timed := g.trigger.UntilNext()
	if timed && g.timer == nil && !full {
		g.timer = time.AfterFunc(next, g.flush)
	}
	if !timed {
		next = untimedWait
	}
	ports.CallOf(own.ctx).PlanWait(next)
	return full || !timed && len(g.waiting) >= g.most
}

// takeLocked empties the trigger, and returns the messages that still wait.
func (g *Gatherer) takeLocked() []*gathered {
	_, _ = g.trigger.Flush(context.Background()) // only processors could fail
	waiting := slices.DeleteFunc(g.waiting, (*gathered).isGivenUp)
	g.waiting = nil
	return waiting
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
	var waiting []*gathered
	if len(g.waiting) > 0 {
		waiting = g.takeLocked()
	}
	g.mu.Unlock()
	if len(waiting) == 0 {
		return
	}
	for _, w := range waiting {
		ports.CallOf(w.ctx).PlanWait(0)
	}
	ctx, cancel := jointContext(waiting)
	defer cancel()
	var all service.MessageBatch
	for _, w := range waiting {
		all = append(all, w.parts...)
	}
	members := message.Members(all) // now, because the processors may change the parts
	for _, part := range message.Numbered(all) {
		g.batcher.Add(part)
	}
	batch, err := g.batcher.Flush(ctx)
	places, kept := placesIn(batch, len(all))
	if !kept {
		batch = message.Joined(batch, members)
	}
	if err == nil && len(batch) > 0 {
		err = g.send(ctx, batch)
	}
	if err == nil {
		err = ctx.Err()
	}
	parts, named := errors.AsType[*component.PartErrors](err)
	at := 0
	for _, w := range waiting {
		if named && kept {
			w.result <- errorOfMessage(parts, places[at:at+len(w.parts)])
		} else {
			w.result <- asBatchError(err)
		}
		at += len(w.parts)
	}
}

// placesIn returns the index that each of the given, numbered parts has in the batch that processors have made of them. kept is false
// unless each part is there exactly once.
func placesIn(made service.MessageBatch, given int) (places []int, kept bool) {
	if len(made) != given {
		return nil, false
	}
	if given == 1 { // a single part is not numbered
		return []int{0}, true
	}
	places = slices.Repeat([]int{-1}, given)
	for i, part := range made {
		if from := message.IndexOf(part); from < given {
			places[from] = i
		}
	}
	return places, !slices.Contains(places, -1)
}

// send produces a batch, and retries the undelivered parts by the workflow's policy. Retrying here keeps the order; messages that were
// retried individually could arrive in any order.
func (g *Gatherer) send(ctx context.Context, batch service.MessageBatch) error {
	if g.left {
		return component.ErrNotSent
	}
	workflow := ports.CallOf(ctx).Gathering
	rest, failed := message.NewBatch(batch), map[int]error{}
	indexes := make([]int, len(batch)) // those that the parts of rest have in batch
	for i := range indexes {
		indexes[i] = i
	}
	inDoubt := false
	for try := 0; ; try++ {
		err := g.Producer.Produce(ports.WithoutProgress(ctx), rest)
		if inDoubt {
			err = inconclusiveParts(err)
		}
		if parts, named := errors.AsType[*component.PartErrors](err); named {
			messages, before := message.Placed(rest.Messages()), indexes
			var again service.MessageBatch
			indexes, err = nil, nil
			for i, part := range messages {
				if reason := parts.Failed[i]; component.IsContent(reason) {
					failed[before[i]] = reason
				} else if reason != nil {
					again, indexes, err = append(again, part), append(indexes, before[i]), reason
					inDoubt = inDoubt || ports.StateAfter(reason) != ports.NotSent
				}
			}
			rest = message.NewBatch(again)
			if inDoubt { // err stands for all parts that are left
				err = ports.Inconclusive(err)
			}
		}
		if err != nil && ctx.Err() == nil {
			state := ports.StateAfter(err)
			inDoubt = state != ports.NotSent
			if err = workflow.Repeat(ctx, err, try); err == nil {
				if state.Marks(g.Idempotent()) {
					rest.SetMeta(ports.MetaPossibleDuplicate, "true")
				}
				continue
			}
		}
		g.left = errors.Is(err, component.ErrNotSent)
		if err == nil && len(failed) == 0 || err != nil && len(indexes) == len(batch) {
			return err
		}
		for _, i := range indexes {
			if err != nil {
				failed[i] = err
			}
		}
		return &component.PartErrors{Failed: failed}
	}
}

// inconclusiveParts applies ports.Inconclusive to the failure of each part.
func inconclusiveParts(result error) error {
	parts, named := errors.AsType[*component.PartErrors](result)
	if !named {
		return ports.Inconclusive(result)
	}
	for i, reason := range parts.Failed {
		parts.Failed[i] = ports.Inconclusive(reason)
	}
	return result
}

// errorOfMessage picks the failures of one message out of those of its batch. places are the indexes of its parts there.
func errorOfMessage(all *component.PartErrors, places []int) error {
	failed := map[int]error{}
	for i, place := range places {
		if err := all.Failed[place]; err != nil {
			failed[i] = err
		}
	}
	switch {
	case len(failed) == 0:
		return nil
	case len(places) == 1:
		return failed[0]
	}
	return &component.PartErrors{Failed: failed}
}

// jointContext returns a context that ends when the contexts of all waiting messages have ended. It has the values of a persistent
// message, if there is one, so that the batch is repeated for as long as any of its messages requires.
func jointContext(waiting []*gathered) (context.Context, context.CancelFunc) {
	persistent := slices.IndexFunc(waiting, func(w *gathered) bool { return ports.CallOf(w.ctx).Gathering.Persistent() })
	ctx, cancel := context.WithCancel(context.WithoutCancel(waiting[max(persistent, 0)].ctx))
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

// Idempotent is false: a repeated message may come in another batch.
func (g *Gatherer) Idempotent() bool { return false }

// Grouping implements ports.Producer.
func (*Gatherer) Grouping() ports.Grouping { return ports.NoGroups }

// Close closes the output.
func (g *Gatherer) Close(ctx context.Context) error {
	return errors.Join(g.Producer.Close(ctx), g.trigger.Close(ctx), g.batcher.Close(ctx), g.release(ctx))
}

// Ledger implements ports.Producer.
func (*Gatherer) Ledger() ports.Ledger { return ports.Ledger{} }
