package kafka

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/kafka/ledger"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/kafka/progress"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/formerkey"
	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/internal/wait"
	"github.com/understudy-ha/understudy/plugins/component"
)

// producer writes to a topic. A transactional id allows one transaction at a time, so one goroutine writes the parts of all waiting groups
// in a common transaction.
type producer struct {
	*connection
	format                  recordFormat
	allNodes, repeatHanging bool
	// name is the same on all nodes, and transactionalID is that of this node, unless another cluster owns it.
	name, transactionalID  string
	path, compression      string
	window                 int
	linger, produceTimeout time.Duration
	links                  *links
	// gaveUp is set when a call has returned without the result of its transaction.
	gaveUp atomic.Bool
	// throttledUntil is the end of the last pause that a broker has imposed, in Unix milliseconds.
	throttledUntil atomic.Int64
	queued         signal

	mu      sync.Mutex // guards running and groups
	running *running
	groups  []*group
}

// group is a ProduceGroup that waits. Its items belong to the writer until done is closed.
type group struct {
	calls []call
	done  chan struct{}
	// abandoned is set when ProduceGroup has returned before that.
	abandoned atomic.Bool
}

// call is one message of a group.
type call struct {
	group *group
	items []*item
	// later are the messages that follow in the group.
	later []call
	// owner stands for the cluster of the node, and is empty if that is unknown. byKey is set from component.FormatKeys on.
	owner string
	byKey bool
}

// item is one part on its way.
type item struct {
	call *call
	// index is the place in the items of the call.
	index             int
	record            kgo.Record
	possibleDuplicate bool
	key               ledger.Key
	former            formerkey.Key
	term              component.Term
	// origin is set on all nodes for a part of a message from Kafka.
	origin *origin
	part   progress.Part

	decided bool
	answer  string
	err     error
}

func (it *item) succeed(answer string) { it.decided, it.answer = true, answer }

func (it *item) fail(err error) { it.decided, it.err = true, err }

// refuse fails an item for a reason that a change at the broker can remove. That ends its group, because after a crash the item could be
// accepted behind the later messages.
func (it *item) refuse(err error) {
	it.fail(component.Content(err))
	for _, c := range it.call.later {
		for _, later := range c.items {
			later.fail(component.ErrNotAttempted)
		}
	}
}

// sharesTransaction reports whether two items can be in one transaction.
func (it *item) sharesTransaction(other *item) bool {
	if it.origin == nil || other.origin == nil {
		return it.origin == other.origin && it.term == other.term
	}
	return it.origin.session == other.origin.session
}

func undecided(items []*item) []*item {
	return slices.DeleteFunc(slices.Clone(items), func(it *item) bool { return it.decided })
}

// awaited fails the items whose caller has given up, and returns the others. An operator may have dropped their messages since.
func awaited(items []*item) []*item {
	for _, it := range items {
		if it.call.group.abandoned.Load() {
			it.fail(component.ErrNotAttempted)
		}
	}
	return undecided(items)
}

func newProducer(config *component.Config, env component.Env) (*producer, error) {
	p := &producer{
		connection: newConnection(config, env, config.String("topic")), allNodes: env.AllNodes, repeatHanging: config.String("if-hanging") == "repeat",
		format:      recordFormat{hasKey: config.String("key") != "", patterns: config.Strings("metadata")},
		compression: config.String("compression"), window: config.Int("duplicate-window"),
		linger: config.Duration("linger"), produceTimeout: config.Duration("timeout"), links: linksOf(env), queued: newSignal(),
	}
	for _, pattern := range p.format.patterns {
		if _, err := path.Match(pattern, ""); err != nil {
			config.Errorf("metadata", "%q is not a valid pattern", pattern)
		}
	}
	p.path, p.name = env.Path, defaultID(env.Path, p.topic.name)
	if p.transactionalID = cmp.Or(config.String("transactional-id"), p.name); p.transactionalID == p.topic.name {
		config.Errorf("transactional-id", "is the name of the state topic, so it must differ from topic")
	}
	if err := checkTopicName(p.transactionalID); err != nil {
		config.Errorf("transactional-id", "%v", err)
	}
	p.format.keepsTime = config.Bool("keep-times")
	p.format.topic, p.format.stateTopic = p.topic, p.transactionalID
	if p.allNodes {
		for _, option := range []string{"duplicate-window", "if-hanging"} {
			if config.Has(option) {
				config.Errorf(option, "needs a single master; remove it from a workflow with nodes: all")
			}
		}
		// Nodes that fail both look-ups share an id. They then abort each other's transactions, which is slow but safe.
		host, _ := os.Hostname()
		dir, _ := filepath.Abs(env.StateDir)
		p.transactionalID += "." + digest(host, dir)
	}
	return p, nil
}

func digest(a, b string) string {
	sum := sha256.Sum256([]byte(a + "\x00" + b))
	return fmt.Sprintf("%x", sum[:6])
}

// Restrict implements component.Restricter.
func (p *producer) Restrict(declared component.Capabilities) component.Capabilities {
	if p.allNodes {
		declared.RemovesDuplicates, declared.Fences = false, false
	}
	return declared
}

// TestConnection implements component.ConnectionTester.
func (p *producer) TestConnection(ctx context.Context) error {
	return p.test(ctx, kmsg.ACLOperationWrite, p.testTransactions)
}

// Open implements component.Producer. The transactional id is taken by the first Produce, which has the term.
func (p *producer) Open(ctx context.Context) error {
	a, err := p.open(ctx)
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.running = start(ctx, func(ctx context.Context, _ <-chan struct{}) {
		w := &writer{producer: p, admin: a, host: component.HostFrom(ctx)}
		defer a.close()
		defer p.problems.Clear(health.ServerSettings)
		defer w.disconnect()
		w.run(ctx)
	})
	return nil
}

// Close implements component.Producer.
func (p *producer) Close(ctx context.Context) error {
	p.mu.Lock()
	r := p.running
	p.running = nil
	p.mu.Unlock()
	r.close(ctx)
	return nil
}

// Produce implements component.Producer.
func (p *producer) Produce(ctx context.Context, parts []*component.Message) error {
	return component.ProduceAlone(ctx, p, parts)
}

// Grouping implements component.GroupProducer.
func (*producer) Grouping() component.Grouping { return component.TakesGroups }

// TakesRuns returns ports.Ledger.TakesRuns.
func (*producer) TakesRuns() bool { return true }

// ProduceGroup implements component.GroupProducer.
func (p *producer) ProduceGroup(ctx context.Context, writes []component.Write) []error {
	g, owner := &group{calls: make([]call, len(writes)), done: make(chan struct{})}, ownerOf(component.HostFrom(ctx))
	for i, write := range writes {
		c := &g.calls[i]
		c.group, c.later = g, g.calls[i+1:]
		c.owner, c.byKey = owner, component.HostFrom(write.Context).Format() >= component.FormatKeys //nolint:contextcheck // each message has its own
		for _, part := range write.Parts {
			it := p.nextItem(c, part)
			it.former, c.items = formerkey.Of(write.Context, part), append(c.items, it) //nolint:contextcheck // as above
		}
	}
	if err := p.await(ctx, g); err != nil {
		return slices.Repeat([]error{err}, len(writes))
	}
	results := make([]error, len(writes))
	for i, write := range writes {
		results[i] = g.calls[i].result(write.Parts)
	}
	return results
}

// aboutMessage are the failures that apply to all parts of a message.
var aboutMessage = []error{component.ErrFenced, component.ErrNotSent, component.ErrNotLeading, component.ErrNotAttempted}

// result sets the answers of the parts, and returns their failure.
func (c *call) result(parts []*component.Message) error {
	failed := map[int]error{}
	var common error
	for i, it := range c.items {
		if parts[i].Answer = it.answer; it.err != nil {
			failed[i] = it.err
		}
		if it.err != nil && (len(parts) == 1 || slices.ContainsFunc(aboutMessage, func(kind error) bool { return errors.Is(it.err, kind) })) {
			common = it.err
		}
	}
	if common != nil || len(failed) == 0 {
		return common
	}
	return &component.PartErrors{Failed: failed}
}

func (p *producer) nextItem(c *call, part *component.Message) *item {
	it := &item{call: c, index: len(c.items), key: ledger.KeyOf(p.topic.name, part.Key), term: part.Term, possibleDuplicate: part.PossibleDuplicate}
	if p.allNodes {
		it.origin, it.part = p.links.find(part.ID), partOf(p.name, part)
	}
	var err error
	if it.record, err = p.format.record(part); err != nil {
		it.fail(err)
	}
	return it
}

// await queues a group and waits for the writer.
func (p *producer) await(ctx context.Context, g *group) (err error) {
	if err := ctx.Err(); err != nil {
		return err
	}
	p.mu.Lock()
	if p.running == nil {
		p.mu.Unlock()
		return errNotOpen
	}
	p.groups = append(p.groups, g)
	p.mu.Unlock()
	p.queued.send()

	limit := time.NewTimer(p.produceTimeout)
	defer limit.Stop()
	for stopping := component.HostFrom(ctx).Stopping().Done(); err == nil; {
		select {
		case <-g.done:
			return nil
		case <-ctx.Done():
			err = ctx.Err()
		case <-limit.C:
			err = cmp.Or(p.Unconnected(), p.explain(p.timedOut()))
		case <-stopping:
			if stopping = nil; !p.allNodes && p.Unconnected() != nil {
				err = component.ErrNotSent
			}
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.Index(p.groups, g); i >= 0 {
		p.groups = slices.Delete(p.groups, i, i+1)
	} else {
		g.abandoned.Store(true)
		p.gaveUp.Store(true)
	}
	return err
}

// OnBrokerThrottle implements kgo.HookBrokerThrottle.
func (p *producer) OnBrokerThrottle(_ kgo.BrokerMetadata, pause time.Duration, _ bool) {
	p.throttledUntil.Store(time.Now().Add(pause).UnixMilli())
}

func (p *producer) timedOut() error {
	if time.Since(time.UnixMilli(p.throttledUntil.Load())) < p.produceTimeout {
		return fmt.Errorf("no confirmation within %v, because the quota of this client is used up; raise the quota or timeout", p.produceTimeout)
	}
	return fmt.Errorf("no confirmation within %v", p.produceTimeout)
}

// run serves the calls until ctx ends. While there are none, it checks the connection.
func (w *writer) run(ctx context.Context) {
	for ctx.Err() == nil {
		idle := w.refresh
		if w.Unconnected() != nil {
			idle = min(idle, time.Second)
		}
		select {
		case <-w.queued:
			if w.onlySingles() {
				wait.Sleep(ctx, w.linger)
			}
			w.serve(ctx)
		case <-time.After(idle):
			if err := w.checkTopics(ctx); ctx.Err() == nil {
				w.report(err)
			}
		case <-ctx.Done():
		}
	}
}

// onlySingles reports whether no waiting group has several messages. Such a group has all that were ready, so it does not linger.
func (w *writer) onlySingles() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !slices.ContainsFunc(w.groups, func(g *group) bool { return len(g.calls) > 1 })
}

// serve decides the items of all waiting groups, in their order and in as few transactions as possible.
func (w *writer) serve(ctx context.Context) {
	w.mu.Lock()
	groups := w.groups
	w.groups = nil
	w.mu.Unlock()
	var items []*item
	for _, g := range groups {
		defer close(g.done)
		for _, c := range g.calls {
			items = append(items, c.items...)
		}
	}
	items = undecided(items)
	for len(items) > 0 {
		n := transactionSize(items)
		err := w.write(ctx, items[:n])
		switch {
		case errors.Is(err, component.ErrFenced), errors.Is(err, component.ErrNotLeading):
		case ctx.Err() == nil:
			w.report(err)
		}
		if err != nil {
			for _, it := range undecided(items) { // later items must not overtake
				it.fail(w.explain(err))
			}
			return
		}
		items = items[n:]
	}
}

// transactionSize returns how many of the first items go into one transaction. A repeated key waits for the result of its first write.
func transactionSize(items []*item) int {
	seen := make(map[ledger.Key]bool, len(items))
	for i, it := range items {
		if seen[it.key] || !it.sharesTransaction(items[0]) {
			return i
		}
		seen[it.key] = true
	}
	return len(items)
}
