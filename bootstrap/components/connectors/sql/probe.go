package sql

import (
	"context"
	"errors"
	"fmt"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/problem"
)

// TestConnection logs in, and checks that the server accepts writes and that the consumer's query is valid. It reads no row.
func (c *Consumer) TestConnection(ctx context.Context) error {
	query := fmt.Sprintf("select * from %s where %s order by %s limit 0", c.config.table, c.config.where, c.config.order)
	return probe(ctx, c.config.connectionConfig, true, func(l *link) error {
		_, err := l.query(ctx, query)
		return err
	})
}

// TestConnection logs in, and checks that the server accepts writes. It does not run the statement.
func (p *Producer) TestConnection(ctx context.Context) error {
	return probe(ctx, p.config.connectionConfig, true, func(*link) error { return nil })
}

// TestConnection logs in. It does not run the statement.
func (s *Service) TestConnection(ctx context.Context) error {
	return probe(ctx, s.config.connectionConfig, false, func(*link) error { return nil })
}

// probe runs work on a new session.
func probe(ctx context.Context, config connectionConfig, writes bool, work func(*link) error) error {
	config.problems = problem.Reporter{} // they belong to the instance that is open
	c, err := newConnection(config, writes)
	if err != nil {
		return err
	}
	return errors.Join(c.use(ctx, work), c.close())
}
