package jetstream

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// client is one connection of the library. The library reconnects it, except after an error of the server that it does not know, such as that
// for a message above a max_payload that was lowered. Then it closes the client, and all streams and consumers that were found by it are useless.
type client struct {
	nc     *nats.Conn
	js     jetstream.JetStream
	closed chan struct{}
}

func (c *client) close() {
	c.nc.Close()
	<-c.closed
}

// newClient begins to connect.
func (c *connection) newClient() (*client, error) {
	options, err := c.options()
	if err != nil {
		return nil, err
	}
	opened := &client{closed: make(chan struct{})}
	options = append(options, nats.SetCustomDialer(c.dialer), nats.ClosedHandler(func(*nats.Conn) { close(opened.closed) }))
	if opened.nc, err = nats.Connect(strings.Join(c.config.URLs, ","), options...); err != nil {
		return nil, err
	}
	timeout := jetstream.WithPublishAsyncTimeout(c.config.Timeout)
	if c.config.Domain != "" {
		opened.js, err = jetstream.NewWithDomain(opened.nc, c.config.Domain, timeout)
	} else {
		opened.js, err = jetstream.New(opened.nc, timeout)
	}
	if err != nil {
		opened.close()
		return nil, err
	}
	return opened, nil
}

// reopenAfter is the pause before a closed client is replaced.
const reopenAfter = 250 * time.Millisecond

// keepOpen replaces the client whenever the library has closed it, and closes the last one when ctx ends.
func (c *connection) keepOpen(ctx context.Context) {
	for {
		current := c.current.Load()
		select {
		case <-ctx.Done():
			current.close()
			return
		case <-current.closed:
		}
		err := cmp.Or(current.nc.LastError(), nats.ErrConnectionClosed)
		c.log.Warn("the connection to NATS was closed, opening a new one", "url", c.where(), "error", err)
		for err != nil {
			c.note(err, false)
			select {
			case <-time.After(reopenAfter):
			case <-ctx.Done():
				return
			}
			current, err = c.newClient()
		}
		c.current.Store(current)
		c.mu.Lock()
		close(c.changed) // The client may have reported its connection before it was the current one.
		c.changed = make(chan struct{})
		c.mu.Unlock()
	}
}
