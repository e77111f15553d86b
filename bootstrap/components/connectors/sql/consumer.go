package sql

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// Consumer takes the rows of a table as messages, and marks each when its message is done. It is safe for concurrent use.
type Consumer struct {
	config ConsumerConfig

	mu   sync.Mutex
	open *poller // guarded by mu; nil when not open
}

var (
	_ component.Consumer  = (*Consumer)(nil)
	_ component.Rescanner = (*Consumer)(nil)
	_ component.Connector = (*Consumer)(nil)
)

func newConsumer(options *component.Config, env component.Env) *Consumer {
	return &Consumer{config: readConsumerConfig(options, env)}
}

// Open connects. It fails if the server refuses the login; if the server is not available, Receive tries again.
func (c *Consumer) Open(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open != nil {
		return fmt.Errorf("%s: already open", c.config.Path)
	}
	connected, err := openWritable(ctx, c.config.connectionConfig)
	if err != nil {
		return err
	}
	c.open = &poller{
		connection: connected, config: &c.config, want: c.config.prefetch,
		namer: namer{path: c.config.Path, log: c.config.Logger, host: component.HostFrom(ctx)},
		rows:  map[string]*rowState{}, settled: map[string]bool{}, scanned: make(chan struct{}),
	}
	if c.open.namer.byKey = c.byKey(); c.config.remove || !strings.Contains(strings.ReplaceAll(strings.ToLower(c.config.mark), "now()", ""), "(") {
		c.open.source.table = c.config.table
	}
	return nil
}

// byKey returns namer.byKey. The other components of the workflow must have been built.
func (c *Consumer) byKey() bool {
	return len(c.config.compare) == 0 && c.config.updates().has(&c.config.connectionConfig, c.config.table)
}

// Survey implements component.Surveyor.
func (c *Consumer) Survey() []component.Finding {
	if !c.byKey() {
		return nil
	}
	return []component.Finding{{Option: "compare", Warning: !c.config.strict, Message: "the workflow updates its own table, so a change that others make to " +
		"a row in flight would be marked without being sent; list the columns that the workflow does not change"}}
}

func (c *Consumer) poller() *poller {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.open
}

// Receive waits for the next row.
func (c *Consumer) Receive(ctx context.Context) (*component.Delivery, error) {
	p := c.poller()
	if p == nil {
		return nil, fmt.Errorf("%s: receive: %w", c.config.Path, errNotOpen)
	}
	for len(p.next) == 0 {
		if p.all {
			p.rescan.Do(func() { close(p.scanned) })
		}
		if err := p.poll(ctx); err != nil {
			return nil, fmt.Errorf("%s: receive: %w", c.config.Path, err)
		}
		if len(p.next) > 0 {
			break
		}
		if p.all {
			p.rescan.Do(func() { close(p.scanned) })
		}
		select {
		case <-time.After(c.config.poll):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	next := p.next[0]
	named, err := p.name(ctx, next)
	if err != nil {
		return nil, fmt.Errorf("%s: receive: %w", c.config.Path, err)
	}
	p.next[0], p.next = nil, p.next[1:]
	part := component.NewMessage(next.content)
	part.Metadata["sql_table"] = c.config.table
	part.Metadata[metaKey] = next.key
	if next.jsonNull {
		part.Metadata[metaJSONNull] = "true"
	}
	delivery := &component.Delivery{
		ID:        named.id,
		Ungrouped: !c.config.groups,
		Parts:     []*component.Message{part},
		Settle:    func(ctx context.Context, failure error) error { return p.settle(ctx, next, failure) },
	}
	if c.config.groups {
		delivery.Defer = func() { p.done.Add(next) }
		delivery.Flush = func(ctx context.Context) error { return p.done.Flush(ctx, p.acknowledge) }
	}
	if named.short && !p.namer.byKey {
		delivery.Digest = named.digest
	}
	if named.fault != nil {
		delivery.Fault = component.Content(named.fault)
	}
	return delivery, nil
}

// Rescanned is closed when all rows were offered that were there at the opening.
func (c *Consumer) Rescanned() <-chan struct{} {
	if p := c.poller(); p != nil {
		return p.scanned
	}
	return nil
}

// Close disconnects.
func (c *Consumer) Close(context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.open
	c.open = nil
	if p == nil {
		return nil
	}
	p.problems.Clear(codePassedOver)
	p.problems.Clear(codeUntracked)
	return p.close()
}

// Unconnected returns why the table cannot be read; nil if the consumer works.
func (c *Consumer) Unconnected() error {
	if p := c.poller(); p != nil {
		return p.problem()
	}
	return nil
}
