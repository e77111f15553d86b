package httpclient

import (
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"sync"

	"github.com/google/uuid"
	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/message"
)

// sender delivers messages, each part in a request of its own or all in one.
type sender struct {
	*Client
	propagate bool
	// room has a place for each message that may be under way. Benthos sees to that itself where it has the sender.
	room chan struct{}
}

func newSender(parsed *service.ParsedConfig, files fs.FS, shared *Shared, log *slog.Logger) (*sender, error) {
	c, err := readConfig(parsed)
	if err != nil {
		return nil, err
	}
	if c.explicit, err = readMultipart(parsed); err != nil {
		return nil, err
	}
	propagate, err := parsed.FieldBool("propagate_response")
	if err != nil {
		return nil, err
	}
	most, err := parsed.FieldInt("max_in_flight")
	if err != nil {
		return nil, err
	}
	s := &sender{Client: newClient(c, files, shared, log), propagate: propagate, room: make(chan struct{}, max(most, 1))}
	s.wantsBody = propagate
	return s, nil
}

// enter takes a place in room. A stop ends the wait for one, but does not keep a message from a free place: the last batch of a
// workflow comes only then.
func (s *sender) enter(ctx context.Context) error {
	select {
	case s.room <- struct{}{}:
		return nil
	default:
	}
	select {
	case s.room <- struct{}{}:
		return nil
	case <-ports.Stopping(ctx).Done():
		return ports.ErrNotSent
	case <-ctx.Done():
		return ctx.Err()
	}
}

// deliver returns nil when the receiver has all parts, an ports.PartErrors if it has some of them.
func (s *sender) deliver(ctx context.Context, messages service.MessageBatch) error {
	keys := message.Keys(messages)
	if s.multipart {
		return s.deliverOne(ctx, messages, delivery{key: keys[0] + message.Members(messages)}, true)
	}
	deliverPart := func(i int) error {
		return message.WriteOnce(s, messages[i], func() error {
			return s.deliverOne(ctx, messages[i:i+1:i+1], delivery{key: keys[i]}, len(messages) == 1)
		})
	}
	if len(messages) == 1 {
		return deliverPart(0)
	}
	failed := map[int]error{}
	for i := range messages {
		if err := deliverPart(i); err != nil {
			failed[i] = err
		}
		if ctx.Err() != nil { // there is no time for the others
			for rest := i + 1; rest < len(messages); rest++ {
				failed[rest] = ctx.Err()
			}
			break
		}
	}
	if len(failed) == 0 {
		return nil
	}
	return &ports.PartErrors{Failed: failed}
}

// deliverOne sends one request. whole: it has all parts of the message, so that the next master may as well send it if the
// workflow stops between two attempts.
func (s *sender) deliverOne(ctx context.Context, messages service.MessageBatch, d delivery, whole bool) error {
	if whole {
		d.leave = ports.Stopping(ctx)
	}
	type request struct {
		by  *sender
		key string
	}
	d.repeated = message.IsRepeat(request{s, d.key}, messages[0]) || message.MetaText(messages[0], ports.MetaPossibleDuplicate) == "true"
	if d.key == "" {
		d.key = uuid.NewString()
	}
	got, err := s.send(ctx, messages, d)
	if err != nil || !s.propagate {
		return err
	}
	answers, err := s.messages(messages, got)
	if err != nil {
		return err
	}
	if err := answers.AddSyncResponse(); err != nil {
		s.log.Warn("the answer cannot be passed on: nobody waits for it", "error", err)
	}
	return nil
}

// Producer is the producer of an adapter file.
type Producer struct {
	path string
	make func() (*sender, error)

	mu   sync.RWMutex // locked for reading by each produce
	open *sender      // guarded by mu; nil when not open
}

var _ ports.Producer = (*Producer)(nil)

// NewProducer takes the options as YAML. They are parsed once, so that a takeover need not, but each Open finds renewed certificates.
func NewProducer(path, options string, files fs.FS, shared *Shared, log *slog.Logger) (*Producer, error) {
	parsed, err := producerSpec().ParseYAML(options, nil)
	if err != nil {
		return nil, err
	}
	p := &Producer{path: path, make: func() (*sender, error) { return newSender(parsed, files, shared, log.With("component", path)) }}
	_, err = p.make()
	return p, err
}

// Open connects to nothing: each message does, if no connection is open.
func (p *Producer) Open(context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open != nil {
		return fmt.Errorf("%s: already open", p.path)
	}
	made, err := p.make()
	if err != nil {
		return fmt.Errorf("%s: %w", p.path, err)
	}
	p.open = made
	return nil
}

// Produce returns when the receiver has the message.
func (p *Producer) Produce(ctx context.Context, batch ports.Batch) error {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.open == nil {
		return fmt.Errorf("%s: produce: not open", p.path)
	}
	messages, err := message.Lend(batch, message.WritesInside) // copies, because expressions may write to what they read
	if err != nil {
		return fmt.Errorf("%s: %w", p.path, err)
	}
	if err := p.open.enter(ctx); err != nil {
		return err
	}
	defer func() { <-p.open.room }()
	if err := p.open.deliver(ctx, messages); err != nil {
		return fmt.Errorf("%s: produce: %w", p.path, err)
	}
	return nil
}

// Close waits for the produces under way, and ends the connections.
func (p *Producer) Close(context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open != nil {
		p.open.close()
		p.open = nil
	}
	return nil
}

// Idempotent is false: not every receiver looks at the Idempotency-Key.
func (p *Producer) Idempotent() bool { return false }
