package database

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/components/message"
)

// Producer writes each message in one transaction. It is safe for concurrent use.
type Producer struct {
	config ProducerConfig

	mu   sync.RWMutex // locked for reading by each produce
	open *writer      // guarded by mu; nil when not open
}

var (
	_ adapter.Producer  = (*Producer)(nil)
	_ adapter.Connector = (*Producer)(nil)
)

// NewProducer connects to nothing yet.
func NewProducer(config ProducerConfig) *Producer { return &Producer{config: config} }

// Open connects. It fails if the server says that it cannot work; if there is none to be reached, each produce tries again.
func (p *Producer) Open(ctx context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open != nil {
		return fmt.Errorf("%s: already open", p.config.Path)
	}
	connected, err := connect(ctx, p.config.connectionConfig)
	if err != nil {
		return err
	}
	w := newWriter(ctx, connected, p.config.WriterConfig, p.config.statement, false)
	if connected.unconnected() == nil {
		if err := w.prepareTables(ctx); err != nil && w.dialect.code(err) != "" {
			w.end()
			return errors.Join(fmt.Errorf("%s: open: %w", p.config.Path, err), connected.close())
		}
	}
	p.open = w
	return nil
}

// Produce returns when the message is committed, with what each of its parts writes.
func (p *Producer) Produce(ctx context.Context, batch adapter.Batch) error {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.open == nil {
		return fmt.Errorf("%s: produce: %w", p.config.Path, errNotOpen)
	}
	parts, term, err := p.parts(batch)
	if err == nil {
		err = p.open.write(ctx, parts, term)
	}
	if err != nil {
		return fmt.Errorf("%s: produce: %w", p.config.Path, err)
	}
	return nil
}

// metaKey is the metadata by which expressions find the name of a part, another one for each part of each message.
const metaKey = "sql_key"

func (p *Producer) parts(batch adapter.Batch) (parts []part, term string, err error) {
	messages, err := message.Lend(batch, message.WritesInside) // copies, because expressions may write to what they read
	if err != nil {
		return nil, "", err
	}
	for i, m := range messages {
		id := message.PartID(messages, i, adapter.NewestForms)
		m.MetaSetMut(metaKey, id)
		list, err := p.config.values.of(m, p.config.dialect)
		if err != nil {
			return nil, "", err
		}
		made := part{values: list}
		if id != "" {
			made.key = p.open.partKey(id)
		}
		parts, term = append(parts, made), message.MetaText(m, adapter.MetaTerm)
	}
	return parts, term, nil
}

// Close waits for the produces under way, and disconnects.
func (p *Producer) Close(context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	w := p.open
	p.open = nil
	if w == nil {
		return nil
	}
	w.end()
	return w.close()
}

// Unconnected returns why the database cannot be reached, nil if it can.
func (p *Producer) Unconnected() error {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.open == nil {
		return nil
	}
	return p.open.unconnected()
}

// Idempotent is true: the database knows what it has.
func (p *Producer) Idempotent() bool { return true }
