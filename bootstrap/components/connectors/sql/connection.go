// Package sql is the type "sql" of an adapter file: a producer, a service and a consumer for PostgreSQL, MySQL and MariaDB.
//
// Values are sent as parameters, never in the text of a statement. The producer writes each message in one transaction. That transaction
// also records the message's id, so that a repeat changes nothing, and locks the newest term, so that an older master cannot write.
package sql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/opening"
	"github.com/understudy-ha/understudy/internal/connect"
)

const (
	connectTimeout = 5 * time.Second
	// silence is how long the server waits for the next statement of a transaction. Without a limit, the locks of a master that is frozen
	// or cut off would block the next master.
	silence = 5 * time.Second
	// openPatience is how long Open waits for a server that may be down.
	openPatience = time.Second
	// checkEvery is how often a session asks whether its server still accepts writes.
	checkEvery = time.Second
	// A session is replaced after its lifetime, because the address of the database may lead to another server by then. That is likely if
	// the server is read-only.
	lifetime         = 30 * time.Second
	readOnlyLifetime = 3 * time.Second
)

var errReadOnly = &serverError{
	kind: kindReadOnly, state: "25006", err: errors.New("the server is read-only, probably a standby; reconnecting until the url leads to the primary"),
}

// connection is the pool of sessions of one component. It is safe for concurrent use.
type connection struct {
	connectionConfig
	state connect.State
	// pool holds values of type *pooled. It runs no statements.
	pool *sql.DB
	// writes is set if the component needs a server that accepts writes.
	writes atomic.Bool
}

// newConnection does not connect yet.
func newConnection(config connectionConfig, writes bool) (*connection, error) {
	dial, err := config.dialect.dialer(config)
	if err != nil {
		return nil, fmt.Errorf("%s: url: %w", config.Path, err)
	}
	c := &connection{connectionConfig: config}
	c.writes.Store(writes)
	c.pool = sql.OpenDB(connector(func(ctx context.Context) (session, error) {
		s, err := dial(ctx, c.writes.Load())
		return s, withoutPassword(config.url, err)
	}))
	c.pool.SetMaxOpenConns(c.connections)
	c.pool.SetMaxIdleConns(c.connections)
	c.pool.SetConnMaxIdleTime(c.dialect.idle)
	c.pool.SetConnMaxLifetime(lifetime)
	return c, nil
}

// openWritable is for a component that writes. It fails if the server refuses the login. If the server is down or read-only, the component
// tries again when it is used.
func openWritable(ctx context.Context, config connectionConfig) (*connection, error) {
	return openPool(ctx, config, true)
}

// openPool is openWritable, or the same for a component that accepts a read-only server.
func openPool(ctx context.Context, config connectionConfig, writes bool) (*connection, error) {
	c, err := newConnection(config, writes)
	if err != nil {
		return nil, err
	}
	limited, done := opening.Attempt(ctx, config.Adapter, config.url, openPatience)
	defer done()
	err = c.use(limited, func(*link) error { return nil })
	if isRefusal(err) {
		return nil, errors.Join(fmt.Errorf("%s: connect: %w", c.Path, err), c.close())
	}
	if err != nil {
		_ = c.state.Report(err)
		c.Logger.Warn("the database is not available yet, will retry", "component", c.Path, "error", err)
	}
	return c, nil
}

// use calls work with a session. work must not call use: there may be only one session.
func (c *connection) use(ctx context.Context, work func(*link) error) error {
	stale, err := c.useOnce(ctx, work)
	if stale && ctx.Err() == nil {
		_, err = c.useOnce(ctx, work)
	}
	return err
}

// useOnce reports stale if work was not called because a session from the pool was of no use, so that a new session may succeed.
func (c *connection) useOnce(ctx context.Context, work func(*link) error) (stale bool, err error) {
	limited, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	conn, err := c.pool.Conn(limited)
	unavailable := err != nil
	if err == nil {
		_ = conn.Raw(func(held any) error { // its result only tells the pool whether to keep the session
			p, _ := held.(*pooled)
			l := &link{session: p.session, timeout: c.timeout}
			isNew := p.checked.IsZero()
			if err = c.check(limited, p, l); err != nil {
				stale, unavailable = !isNew, true
			} else if err = work(l); err != nil {
				unavailable = p.broken() && !isContent(err) || c.writes.Load() && isKind(err, kindReadOnly)
			}
			if unavailable || p.broken() || l.inTransaction || p.readOnly && time.Since(p.opened) > readOnlyLifetime {
				return driver.ErrBadConn
			}
			return nil
		})
		_ = conn.Close() // fails if Raw has closed it
	}
	switch {
	case !unavailable:
		_ = c.state.Report(nil)
	case !errors.Is(ctx.Err(), context.Canceled):
		_ = c.state.Report(err)
		// The idle sessions lead to the same server, and each could take a timeout to find that out.
		c.pool.SetMaxIdleConns(0)
		c.pool.SetMaxIdleConns(c.connections)
	}
	return stale, err
}

// check returns an error if a session is dead, or its server is read-only and the component writes.
func (c *connection) check(ctx context.Context, p *pooled, l *link) error {
	if time.Since(p.checked) > checkEvery {
		ctx, cancel := context.WithTimeout(ctx, connectTimeout)
		defer cancel()
		rows, err := l.query(ctx, c.dialect.readOnly)
		if err != nil {
			return err
		}
		p.checked, p.readOnly = time.Now(), len(rows) > 0
	}
	if p.readOnly && c.writes.Load() {
		return errReadOnly
	}
	return nil
}

// unconnected returns why the server is not available, or nil.
func (c *connection) unconnected() error { return c.state.Unconnected() }

func (c *connection) close() error {
	c.problems.Clear(codeNotAtomic)
	c.problems.Clear(codeServerSettings)
	return c.pool.Close()
}

// connector opens sessions for the pool of database/sql.
type connector func(context.Context) (session, error)

// Connect implements driver.Connector.
func (c connector) Connect(ctx context.Context) (driver.Conn, error) {
	s, err := c(ctx)
	if err != nil {
		return nil, err
	}
	return &pooled{session: s, opened: time.Now()}, nil
}

// Driver implements driver.Connector. The pool does not call it.
func (connector) Driver() driver.Driver { return nil }

// pooled is a session in the pool. It is reached with sql.Conn.Raw, because database/sql has no batches.
type pooled struct {
	session
	// readOnly is the state of the server at the time checked.
	opened, checked time.Time
	readOnly        bool
}

// Prepare implements driver.Conn.
func (*pooled) Prepare(string) (driver.Stmt, error) { return nil, errors.ErrUnsupported }

// Begin implements driver.Conn.
func (*pooled) Begin() (driver.Tx, error) { return nil, errors.ErrUnsupported }

// Close implements driver.Conn. An error means that the server is gone already, which is no failure of closing.
func (p *pooled) Close() error {
	_ = p.close()
	return nil
}
