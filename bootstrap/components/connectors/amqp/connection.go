package amqp

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/Azure/go-amqp"

	"github.com/understudy-ha/understudy/internal/connect"
)

const (
	// idleTimeout is the silence after which the broker counts as unreachable. It is asked for heartbeats at half of that.
	idleTimeout = 15 * time.Second
	// listedIdleTimeout replaces it if there is another broker to try.
	listedIdleTimeout = 8 * time.Second
	// closeTimeout bounds an orderly disconnect.
	closeTimeout = 5 * time.Second
)

var errNotOpen = errors.New("the component is not open")

// refusedError is an answer of the broker that will stay the same until an operator acts.
type refusedError struct{ error }

func (e refusedError) Unwrap() error { return e.error }

func isRefusal(err error) bool {
	_, is := errors.AsType[refusedError](err)
	return is
}

// brokerError is an error that the broker has sent, as a sentence.
type brokerError struct {
	sent *amqp.Error
	// wrapped is or contains sent.
	wrapped error
}

func (e brokerError) Error() string {
	advice := map[amqp.ErrCond]string{
		amqp.ErrCondNotFound:           "; create it on the broker, or correct the name",
		amqp.ErrCondUnauthorizedAccess: "; grant the permission on the broker",
	}[e.sent.Condition]
	if isLimit(e.sent) {
		advice = "; the destination or the broker is full"
	}
	return fmt.Sprintf("the broker reports %s: %.500s%s", e.sent.Condition, strings.TrimSpace(e.sent.Description), advice)
}

func (e brokerError) Unwrap() error { return e.wrapped }

// explain replaces the library's text of an error that the broker has sent.
func explain(err error) error {
	if sent, is := errors.AsType[*amqp.Error](err); is {
		return brokerError{sent: sent, wrapped: err}
	}
	return err
}

// attachError marks the broker's refusal of a link. An error that ends the whole connection, as at a shutdown, is no refusal.
func attachError(err error) error {
	sent, is := errors.AsType[*amqp.Error](err)
	if is && sent.Condition != amqp.ErrCondConnectionForced && !isLimit(sent) {
		return refusedError{explain(err)}
	}
	return explain(err)
}

// isLimit recognizes a limit on connections, sessions or queues. RabbitMQ and Artemis report some as a missing permission or an internal error.
func isLimit(sent *amqp.Error) bool {
	return sent.Condition == amqp.ErrCondResourceLimitExceeded || limitText.MatchString(sent.Description)
}

var limitText = regexp.MustCompile(`(?i)\blimit\b.* reached|reached .*\blimit\b|too many `)

func newContainerID() string { return "understudy-" + rand.Text() }

// connection is a connection to a broker with one session.
type connection struct {
	endpoint
	product product
	socket  *socket
	conn    *amqp.Conn
	session *amqp.Session
	// alive ends when the connection must no longer be used. Its cause is the first failure.
	alive context.Context // the lifetime of the connection
	end   context.CancelCauseFunc

	// The consumer sets receiver, and the producer sender and removesDuplicates, before the keeper publishes the connection.
	receiver *amqp.Receiver
	sender   *amqp.Sender
	addressTraits

	// inspected has, as keys, the computed destinations whose settings on Artemis are suitable.
	inspected sync.Map
	// subscribed has, by destination, the time until which a topic is assumed to have a subscription.
	subscribed sync.Map

	closing sync.Once
}

// dial connects to the first endpoint that works.
func (c *config) dial(ctx context.Context, containerID string) (*connection, error) {
	return connect.Servers[endpoint, *connection]{
		List: c.endpoints, Address: func(at endpoint) string { return at.address }, Close: func(conn *connection) { conn.close(ctx) },
		Open: func(ctx context.Context, at endpoint) (*connection, error) {
			return c.dialEndpoint(ctx, at, containerID)
		},
	}.First(ctx)
}

func (c *config) dialEndpoint(ctx context.Context, at endpoint, containerID string) (_ *connection, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("connect to %s: %w", at.address, dialError(err))
		}
	}()
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	dialer, idle := connect.Dialer{Timeout: c.timeout, Listed: len(c.endpoints) > 1}, idleTimeout
	if dialer.Listed {
		idle = listedIdleTimeout
	}
	plain, err := dialer.DialContext(ctx, "tcp", at.address)
	if err != nil {
		return nil, err
	}
	conn := &connection{endpoint: at, socket: newSocket(plain)}
	conn.alive, conn.end = context.WithCancelCause(context.WithoutCancel(ctx))
	context.AfterFunc(conn.alive, func() { _ = plain.Close() }) //nolint:contextcheck // the connection outlives ctx
	defer context.AfterFunc(ctx, func() { conn.end(ctx.Err()) })()
	if err := conn.open(ctx, c.tls.Client(), containerID, idle); err != nil {
		conn.end(err)
		if ctx.Err() != nil {
			err = fmt.Errorf("no answer; check the port, and whether it requires amqp:// or amqps://: %w", ctx.Err())
		}
		return nil, err
	}
	return conn, nil
}

func (c *connection) open(ctx context.Context, settings *tls.Config, containerID string, idle time.Duration) (err error) {
	if c.secure {
		settings.ServerName = c.host
		secured := tls.Client(c.socket.Conn, settings)
		if err := secured.HandshakeContext(ctx); err != nil {
			return fmt.Errorf("TLS handshake: %w", err)
		}
		c.socket = newSocket(secured)
	}
	options := &amqp.ConnOptions{ContainerID: containerID, HostName: c.host, SASLType: c.login, IdleTimeout: idle, MaxFrameSize: libraryFrameLimit}
	if c.virtualHost != "" {
		options.HostName = "vhost:" + c.virtualHost
	}
	if c.conn, err = amqp.NewConn(ctx, c.socket, options); err != nil {
		return err
	}
	c.product = productOf(c.conn)
	c.session, err = c.conn.NewSession(ctx, nil)
	return err
}

// dialError recognizes the failures that no retry corrects. The library has no types for those of SASL.
func dialError(err error) error {
	if _, is := errors.AsType[*tls.CertificateVerificationError](err); is {
		return refusedError{fmt.Errorf("%w; check the host name and ca-file", err)}
	}
	switch text := err.Error(); {
	case strings.Contains(text, "auth failed with code 0x2"), strings.Contains(text, "auth failed with code 0x4"): // sys and sys-temp
		return errors.New("the broker cannot process a login at the moment")
	case strings.Contains(text, "auth failed"):
		return refusedError{errors.New("the broker has refused the login; check the user and the password, or the client certificate")}
	case strings.Contains(text, "no supported auth mechanism"):
		return refusedError{fmt.Errorf("%w; check the options user and sasl", err)}
	}
	return attachError(err)
}

// bound limits a series of requests. The library does not interrupt all its waits, so the end of the context ends the connection.
func (c *connection) bound(ctx context.Context, timeout time.Duration) (_ context.Context, done func()) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	stop := context.AfterFunc(ctx, func() { c.end(ctx.Err()) })
	return ctx, func() {
		stop()
		cancel()
	}
}

// close ends the session, whose confirmation shows that the broker has read all acknowledgements. It does not close the links, because
// that would delete a durable subscription.
func (c *connection) close(ctx context.Context) {
	c.closing.Do(func() {
		ctx, done := c.bound(ctx, closeTimeout)
		defer done()
		if c.alive.Err() == nil {
			_ = c.session.Close(ctx)
		}
		_ = c.conn.Close()
		c.end(errNotOpen)
	})
}
