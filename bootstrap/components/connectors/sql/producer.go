package sql

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/exact"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/formerkey"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Producer writes each message once, unless it has no tables of ours. It is safe for concurrent use.
type Producer struct {
	config ProducerConfig

	mu   sync.RWMutex // locked for reading by each produce
	open *groupWriter // guarded by mu; nil when not open
}

var (
	_ component.GroupProducer = (*Producer)(nil)
	_ component.Connector     = (*Producer)(nil)
)

func newProducer(options *component.Config, env component.Env) (*Producer, error) {
	config, err := readProducerConfig(options, env)
	return &Producer{config: config}, err
}

// Evaluates implements expression.Evaluator.
func (p *Producer) Evaluates() bool { return p.config.script != nil }

// ReadColumns implements expression.Evaluator.
func (p *Producer) ReadColumns(rows exact.Rows) error { return p.config.readColumns(rows) }

// Open connects. It fails if the server rejects the configuration. If no server is reachable, each produce tries again.
func (p *Producer) Open(ctx context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open != nil {
		return fmt.Errorf("%s: already open", p.config.Path)
	}
	connected, err := openWritable(ctx, p.config.connectionConfig)
	if err != nil {
		return err
	}
	w := newWriter(ctx, connected, p.config.WriterConfig, p.config.work, keepNothing)
	if err := w.prepareEarly(ctx); isRefusal(err) {
		w.end()
		connected.close()
		return fmt.Errorf("%s: open: %w", p.config.Path, err)
	}
	p.open = newGroupWriter(w, p.config.plainTarget)
	tableUsersOf(p.config.Adapter).Store(p.config.Path, p.open)
	return nil
}

// Produce returns when the message is committed, with what each of its parts writes.
func (p *Producer) Produce(ctx context.Context, messages []*component.Message) error {
	return component.ProduceAlone(ctx, p, messages)
}

// Grouping implements component.GroupProducer.
func (p *Producer) Grouping() component.Grouping {
	if p.config.groups {
		return component.TakesGroups
	}
	return component.NoGroups
}

// TakesRuns returns ports.Ledger.TakesRuns. The engine records for each message which rows its upserts replace.
func (p *Producer) TakesRuns() bool { return len(p.config.upserts) == 0 }

// ProduceGroup implements component.GroupProducer.
func (p *Producer) ProduceGroup(ctx context.Context, group []component.Write) []error {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.open == nil {
		return slices.Repeat([]error{fmt.Errorf("%s: produce: %w", p.config.Path, errNotOpen)}, len(group))
	}
	members, valid := make([]member, len(group)), make([]*member, 0, len(group))
	for i, write := range group {
		m := &members[i]
		if m.parts, m.term, m.result = p.parts(write); m.result == nil {
			m.result, valid = component.ErrNotAttempted, append(valid, m)
		}
	}
	p.open.writeGroup(ctx, valid)
	results := make([]error, len(group))
	for i, m := range members {
		if m.result != nil {
			results[i] = fmt.Errorf("%s: produce: %w", p.config.Path, p.config.postponed(p.config.dialect, classified(m.result)))
			continue
		}
		for j, written := range group[i].Parts {
			written.Answer = m.parts[j].answer()
		}
	}
	return results
}

// HasCommitted reports whether the database has the part with this key, as safely as after a write.
func (p *Producer) HasCommitted(ctx context.Context, key string) (bool, error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	w := p.open
	if w == nil {
		return false, fmt.Errorf("%s: %w", p.config.Path, errNotOpen)
	}
	if w.untracked {
		return false, nil
	}
	parts := []*part{{key: w.partKey(key)}}
	err := w.use(ctx, func(l *link) error {
		if err := w.prepare(ctx, l); err != nil {
			return err
		}
		if err := w.done.recall(ctx, l, parts); err != nil || !parts[0].known {
			return err
		}
		return w.done.confirm(ctx, l, parts)
	})
	if err != nil {
		w.done.checkAgain()
		return false, fmt.Errorf("%s: look for an earlier write: %w", p.config.Path, err)
	}
	return parts[0].known, nil
}

// metaKey is the metadata by which expressions find the name of a part, another one for each part of each message.
const metaKey = "sql_key"

// ShowsPositions reports whether metaKey has the form that keys had up to 0.3.0.
func (p *Producer) ShowsPositions() bool { return p.config.byPosition }

func (p *Producer) parts(write component.Write) (parts []*part, term string, err error) {
	messages := write.Parts
	seen := make(map[string]int, len(messages))
	for i, m := range messages {
		id := m.Key
		made := &part{number: i + 1}
		if err = p.config.fill(write.Context, made, m); err != nil {
			return nil, "", inPart(err, i, len(messages))
		}
		if seen[id]++; id != "" && seen[id] == 1 {
			made.key = p.open.partKey(id)
		} else if id != "" { // parts with the same id are no repeats of each other
			made.key = p.open.partKey(id, strconv.Itoa(seen[id]))
		}
		if former := formerkey.Of(write.Context, m); former.Text != "" && seen[id] == 1 {
			made.former = formerKey{former, p.open.partKey(former.Text)}
		}
		parts, term = append(parts, made), m.Term.String()
	}
	return parts, term, nil
}

// inPart names the i-th part in an error, if the message has several.
func inPart(err error, i, parts int) error {
	if parts == 1 {
		return err
	}
	return fmt.Errorf("part %d: %w", i+1, err)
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
	w.close()
	return nil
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

// Restrict implements component.Restricter.
func (p *Producer) Restrict(declared component.Capabilities) component.Capabilities {
	return p.config.restrict(declared)
}
