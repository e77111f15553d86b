package sql

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/budget"
	"github.com/understudy-ha/understudy/bootstrap/components/message"
)

// Service puts the result of a statement into messages. It is safe for concurrent use.
//
// The statement runs in a read-only transaction. If the server reports that it writes, a writer runs it from then on: once for each message,
// and a repeat gets the first result.
type Service struct {
	config ServiceConfig
	*connection

	mu     sync.Mutex
	writer *writer // guarded by mu; nil as long as the statement only reads
}

var _ adapter.Service = (*Service)(nil)

// NewService does not connect before the first message.
func NewService(config ServiceConfig) (*Service, error) {
	c, err := newConnection(config.connectionConfig, false)
	if err != nil {
		return nil, err
	}
	return &Service{config: config, connection: c}, nil
}

// Process runs the statement for each part. A part for which a query fails carries the failure. A statement that writes does so for all
// parts or none.
func (s *Service) Process(ctx context.Context, batch adapter.Batch) ([]adapter.Batch, error) {
	own, err := message.Own(batch)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.config.Path, err)
	}
	messages := own.Messages()
	parts := make([]*part, len(messages))
	for i, m := range messages {
		parts[i] = &part{number: i + 1}
		parts[i].values, parts[i].err = s.config.values.of(m)
	}
	if err := s.run(ctx, parts); err != nil {
		return nil, fmt.Errorf("%s: %w", s.config.Path, err)
	}
	size := 0
	for _, p := range parts {
		size += len(p.rows)
	}
	if err := budget.Grow(ctx, int64(size)); err != nil {
		return nil, fmt.Errorf("%s: %w", s.config.Path, err)
	}
	for i, p := range parts {
		if p.err == nil {
			p.err = s.fill(messages[i], p.rows)
		}
		if p.err != nil {
			messages[i].SetError(fmt.Errorf("%s: %w", s.config.Path, p.err))
		}
	}
	return own.Become(messages), ctx.Err()
}

func (s *Service) run(ctx context.Context, parts []*part) error {
	failed := slices.IndexFunc(parts, func(p *part) bool { return p.err != nil })
	w := s.writing()
	if w == nil {
		err := s.lookUp(ctx, slices.DeleteFunc(slices.Clone(parts), func(p *part) bool { return p.err != nil }))
		if !isKind(err, kindReadOnly) {
			return err
		}
		w = s.beginToWrite(ctx)
	}
	if failed >= 0 {
		return inPart(parts[failed].err, failed, len(parts))
	}
	attempt := adapter.AttemptOf(ctx)
	for i, p := range parts {
		if p.rows, p.err = nil, nil; attempt.MessageID != "" {
			p.key = w.partKey("", attempt.Step, strconv.Itoa(attempt.Before+i), attempt.MessageID) // no id of a producer begins like this
		}
	}
	return w.write(ctx, parts, attempt.Term)
}

func (s *Service) writing() *writer {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.writer
}

func (s *Service) beginToWrite(ctx context.Context) *writer {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.writer == nil {
		s.Logger.Info("the statement writes: each message runs it once", "component", s.config.Path)
		keeps := keepAllRows
		if s.config.one {
			keeps = keepFirstRow
		}
		s.writes.Store(true)
		s.writer = newWriter(ctx, s.connection, s.config.WriterConfig, s.config.statement, keeps)
	}
	return s.writer
}

// lookUp runs the statement in read-only transactions, and leaves its result or failure in each part. It returns an error if the statement
// writes, or the results are too large.
func (s *Service) lookUp(ctx context.Context, parts []*part) error {
	found := results{first: s.config.one}
	values := valuesOf(parts)
	for retried := false; len(parts) > 0; {
		done := 0
		found.parts = parts
		err := s.use(ctx, func(l *link) error {
			return l.transact(ctx, txReadOnly, func() (err error) {
				done, err = l.runAll(ctx, s.config.statement, values, found.visit)
				return asContent(err)
			})
		})
		_, tooLarge := errors.AsType[*budget.LimitError](err)
		switch {
		case done == len(parts):
			return nil
		case tooLarge, isKind(err, kindReadOnly):
			return err
		case adapter.IsContent(err):
			parts[done].err = err
			done++
		case !retried && !isRefusal(err) && !errors.Is(err, context.DeadlineExceeded):
			retried = true // the session may have been one to a server that is gone
		default:
			for _, p := range parts[done:] {
				p.err = err
			}
			return nil
		}
		parts, values = parts[done:], values[done:]
	}
	return nil
}

// fill puts rows, a JSON list, into a part. A statement that returns no columns leaves the part as it is.
func (s *Service) fill(part *service.Message, rows []byte) error {
	if len(rows) == 0 || string(rows) == "null" { // version 0.2.0 stores null
		return nil
	}
	if s.config.one {
		var found []json.RawMessage
		if err := json.Unmarshal(rows, &found); err != nil {
			return err
		}
		if len(found) == 0 {
			return contentFault("the query returned no rows, but result: row requires one")
		}
		rows = found[0]
	}
	if s.config.field == "" {
		part.SetBytes(rows)
		return nil
	}
	content, err := message.Structured(part)
	if err != nil {
		return &adapter.ContentError{Err: fmt.Errorf("field: the content is no JSON object: %w", err)}
	}
	shared, is := content.(map[string]any)
	if !is {
		return contentFault("field: the content is no JSON object")
	}
	object := maps.Clone(shared)
	exact := json.NewDecoder(bytes.NewReader(rows))
	exact.UseNumber() // a key may have more digits than a float64
	var plain any
	if err := exact.Decode(&plain); err != nil {
		return err
	}
	object[s.config.field] = plain
	part.SetStructured(object)
	return nil
}

// Close disconnects.
func (s *Service) Close(context.Context) error {
	if w := s.writing(); w != nil {
		w.end()
	}
	return s.close()
}
