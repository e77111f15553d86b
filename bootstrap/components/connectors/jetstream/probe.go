package jetstream

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/nats-io/nats.go/jetstream"
)

// TestConnection logs in, and checks the stream and the durable consumer. It creates neither.
func (c *Consumer) TestConnection(ctx context.Context) error {
	return probe(ctx, c.config.Connection, c.config.Stream, func(ctx context.Context, conn *connection, stream jetstream.Stream) error {
		source, err := stream.Consumer(ctx, c.config.Durable)
		switch {
		case err == nil:
			err = (&puller{config: c.config, conn: conn}).fits(source.CachedInfo().Config)
		case errors.Is(err, jetstream.ErrConsumerNotFound) && c.config.Create:
			return nil
		}
		if err != nil {
			return fmt.Errorf("durable %s: %w", c.config.Durable, err)
		}
		return nil
	})
}

// TestConnection logs in, and checks the stream. It does not create it.
func (p *Producer) TestConnection(ctx context.Context) error {
	return probe(ctx, p.config.Connection, p.config.Stream, func(_ context.Context, conn *connection, stream jetstream.Stream) error {
		return (&publisher{config: &p.config, conn: conn, fence: newFence(p.config.Fence)}).fits(stream.CachedInfo().Config)
	})
}

// probe checks a stream on a new connection. A missing stream is no error if the component would create it.
func probe(ctx context.Context, config ConnectionConfig, wanted StreamConfig, check func(context.Context, *connection, jetstream.Stream) error) error {
	config.Logger = slog.New(slog.DiscardHandler)
	conn, err := dial(ctx, config)
	if err != nil {
		return err
	}
	defer conn.close()
	ctx, cancel := context.WithTimeout(ctx, config.Timeout)
	defer cancel()
	if err := conn.await(ctx); err != nil {
		return conn.wrap("connect", err)
	}
	stream, err := conn.current.Load().js.Stream(ctx, wanted.Name)
	if err == nil {
		err = check(ctx, conn, stream)
	} else if errors.Is(err, jetstream.ErrStreamNotFound) && wanted.Create {
		return nil
	}
	if err != nil {
		return conn.wrap("stream "+wanted.Name, err)
	}
	return nil
}
