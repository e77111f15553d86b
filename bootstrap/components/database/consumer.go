package database

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/components/message"
)

// Consumer takes the rows of a table as messages, and marks each when its message is done. It is safe for concurrent use.
type Consumer struct {
	config ConsumerConfig

	mu   sync.Mutex
	open *poller // guarded by mu; nil when not open
}

var (
	_ adapter.Consumer  = (*Consumer)(nil)
	_ adapter.Rescanner = (*Consumer)(nil)
	_ adapter.Connector = (*Consumer)(nil)
)

// poller is a consumer between Open and Close. One goroutine receives, any may settle.
type poller struct {
	*connection
	config *ConsumerConfig
	// next are rows that nobody has asked for yet. all: the table had no more when they were read. Only the receiver uses them.
	next []row
	all  bool

	mu sync.Mutex
	// rows are those that must not be taken from the table again yet, by their keys: until when, or, without a time, as long as a
	// worker has them. Guarded by mu, as the following.
	rows map[string]time.Time
	// settled are the rows that were marked while the table was read: the answer may have them still.
	settled map[string]bool
	// failures count the attempts of each row that has failed.
	failures map[string]int
	rescan   sync.Once
	scanned  chan struct{}
}

type row struct {
	id string
	// key is the same as the driver has it, by which the row is marked.
	key     any
	content []byte
}

// The pauses before a row that has failed is taken again.
const (
	firstPause = time.Second
	maxPause   = time.Minute
)

// NewConsumer connects to nothing yet.
func NewConsumer(config ConsumerConfig) *Consumer { return &Consumer{config: config} }

// Open connects. It fails if the server says no; if there is none to be reached, Receive tries again.
func (c *Consumer) Open(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open != nil {
		return fmt.Errorf("%s: already open", c.config.Path)
	}
	connected, err := connect(ctx, c.config.connectionConfig)
	if err != nil {
		return err
	}
	c.open = &poller{
		connection: connected, config: &c.config, rows: map[string]time.Time{}, settled: map[string]bool{}, failures: map[string]int{},
		scanned: make(chan struct{}),
	}
	return nil
}

func (c *Consumer) poller() *poller {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.open
}

// Receive waits for the next row.
func (c *Consumer) Receive(ctx context.Context) (*adapter.Delivery, error) {
	p := c.poller()
	if p == nil {
		return nil, fmt.Errorf("%s: receive: %w", c.config.Path, errNotOpen)
	}
	for len(p.next) == 0 {
		if p.all {
			p.rescan.Do(func() { close(p.scanned) })
		}
		if err := p.note(p.read(ctx)); err != nil {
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
	p.next = p.next[1:]
	part := service.NewMessage(next.content)
	part.MetaSetMut("sql_table", c.config.table)
	part.MetaSetMut(metaKey, next.id)
	return &adapter.Delivery{
		MessageID: c.config.Path + "@" + message.SourceID(next.id),
		Batch:     message.NewBatch(service.MessageBatch{part}),
		Settle:    func(ctx context.Context, failure error) error { return p.settle(ctx, next, failure) },
	}, nil
}

// read takes rows from the table that nobody works on.
func (p *poller) read(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	p.mu.Lock()
	clear(p.settled)
	limit := p.config.prefetch + len(p.rows)
	p.mu.Unlock()
	rows, err := p.db.QueryContext(ctx, fmt.Sprintf("select * from %s where %s order by %s limit %d",
		p.config.table, p.config.where, p.config.order, limit))
	if err != nil {
		return err
	}
	list, err := readKeyed(rows, column(p.config.key))
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.all = len(list) < limit
	now := time.Now()
	for _, one := range list {
		if one.key == nil {
			return fmt.Errorf("table %s: a row has no %s: want a column that is unique and not null as key", p.config.table, p.config.key)
		}
		if until, busy := p.rows[one.id]; busy && (until.IsZero() || now.Before(until)) || p.settled[one.id] {
			continue
		}
		content, err := json.Marshal(one.fields)
		if err != nil {
			return err
		}
		p.rows[one.id] = time.Time{}
		p.next = append(p.next, row{one.id, one.key, content})
	}
	return nil
}

// settle marks a row that is done, and lets a row that has failed, or cannot be marked, come again after a while.
func (p *poller) settle(ctx context.Context, r row, failure error) error {
	var unmarked error
	if failure == nil {
		unmarked = p.finish(ctx, r)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if failure == nil && unmarked == nil {
		delete(p.rows, r.id)
		delete(p.failures, r.id)
		p.settled[r.id] = true
		return nil
	}
	pause := min(firstPause<<min(p.failures[r.id], 10), maxPause)
	p.failures[r.id]++
	p.rows[r.id] = time.Now().Add(pause)
	return unmarked
}

// finish marks a row in the table, or removes it.
func (p *poller) finish(ctx context.Context, r row) error {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	text := fmt.Sprintf("update %s set %s where %s = %s", p.config.table, p.config.mark, p.config.key, p.dialect.placeholder(1))
	if p.config.remove {
		text = fmt.Sprintf("delete from %s where %s = %s", p.config.table, p.config.key, p.dialect.placeholder(1))
	}
	if _, err := p.db.ExecContext(ctx, text, r.key); err != nil {
		return fmt.Errorf("%s: mark %s %s: %w", p.config.Path, p.config.key, r.id, err)
	}
	return nil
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
	return p.close()
}

// Unconnected returns why the database cannot be reached, nil if it can.
func (c *Consumer) Unconnected() error {
	if p := c.poller(); p != nil {
		return p.unconnected()
	}
	return nil
}

// Redelivers is true: a row that is not marked comes again, with the same key.
func (c *Consumer) Redelivers() bool { return true }
