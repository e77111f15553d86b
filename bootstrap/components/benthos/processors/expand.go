package processors

import (
	"context"
	"errors"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/compression"
	"github.com/understudy-ha/understudy/plugins/component"
)

// expander is a processor that makes larger or more parts of each part: decompress and unarchive. The limits of the memory budget apply
// to the whole batch, so that an archive of archives cannot multiply them.
type expander func(ctx context.Context, m *service.Message, into *expansion) error

// expansion collects the result of an expander.
type expansion struct {
	parts service.MessageBatch
	// size is the size of all new content. reserved is how much of size and of the parts' overhead is reserved in the budget.
	size, reserved int64
	// metadata is the size of the metadata of the part that is being expanded. copied sums that over all new parts: they share it in
	// memory, but each has a copy in the mirror and in the failed-message store.
	metadata, copied int64
}

const (
	// namedPartSize is what a part with metadata of its own counts towards the size of a result.
	namedPartSize = 512
	// reserveStep is how much a result grows between two requests to the budget.
	reserveStep = 256 << 10
)

// ProcessBatch fails a part that cannot be read, and passes it on unchanged. If a limit is exceeded, the whole batch fails.
func (expand expander) ProcessBatch(ctx context.Context, batch service.MessageBatch) ([]service.MessageBatch, error) {
	var result expansion
	for _, m := range batch {
		before := len(result.parts)
		result.metadata = metadataSize(m)
		err := expand(ctx, m, &result)
		switch {
		case err == nil:
		case ctx.Err() != nil, errors.As(err, new(*budget.LimitError)):
			return nil, err
		default:
			m.SetError(&component.ContentError{Err: err})
			result.parts = append(result.parts[:before], m)
		}
	}
	if err := result.reserve(ctx, 0); err != nil || len(result.parts) == 0 {
		return nil, err
	}
	return []service.MessageBatch{result.parts}, nil
}

// Close implements service.BatchProcessor.
func (expander) Close(context.Context) error { return nil }

func metadataSize(m *service.Message) (size int64) {
	_ = m.MetaWalk(func(key, value string) error { // the function returns no error
		size += int64(len(key) + len(value))
		return nil
	})
	return size
}

// grow checks that the result may become larger by this many bytes, and waits for room in the budget.
func (e *expansion) grow(ctx context.Context, bytes int64) error {
	if err := budget.CheckSize(bytes); err != nil { // the sum could overflow
		return err
	}
	e.size += bytes
	if err := budget.CheckSize(e.size); err != nil {
		return err
	}
	return e.reserve(ctx, reserveStep)
}

// reserve brings the reservation up to date, if at least atLeast bytes are missing.
func (e *expansion) reserve(ctx context.Context, atLeast int64) error {
	missing := e.size + int64(len(e.parts))*budget.PartSize - e.reserved
	if missing < atLeast {
		return nil
	}
	e.reserved += missing
	if err := budget.Grow(ctx, missing); err != nil {
		return err
	}
	return ctx.Err()
}

// add appends a part to the result.
func (e *expansion) add(ctx context.Context, part *service.Message) error {
	if err := budget.CheckParts(len(e.parts) + 1); err != nil {
		return err
	}
	e.parts = append(e.parts, part)
	e.copied += e.metadata
	if err := budget.CheckSize(e.copied / 4); err != nil {
		return err
	}
	return e.reserve(ctx, reserveStep)
}

// addNamed is add for a part that gets a metadata value of its own.
func (e *expansion) addNamed(ctx context.Context, part *service.Message, key, name string) error {
	if err := e.grow(ctx, namedPartSize+int64(len(name))); err != nil {
		return err
	}
	part.MetaSet(key, name)
	return e.add(ctx, part)
}

// withContent returns a part with the metadata of m. Appending to its content does not overwrite the next part's.
func withContent(m *service.Message, content []byte) *service.Message {
	part := m.Copy()
	part.SetBytes(content[:len(content):len(content)])
	return part
}

func newDecompress(parsed *service.ParsedConfig, _ *service.Resources) (service.BatchProcessor, error) {
	name, err := parsed.FieldString("algorithm")
	if err != nil {
		return nil, err
	}
	algorithm, err := compression.Find(name)
	return expander(func(ctx context.Context, m *service.Message, into *expansion) error {
		content, err := m.AsBytes()
		if err == nil {
			content, err = algorithm.Decompress(ctx, content, into.size)
		}
		if err != nil {
			return err
		}
		into.size += int64(len(content))
		into.reserved += int64(len(content)) + budget.PartSize // Decompress has reserved the content, and the part is not an additional one
		into.parts = append(into.parts, withContent(m, content))
		return nil
	}), err
}
