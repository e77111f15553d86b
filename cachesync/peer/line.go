package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/understudy-ha/understudy/cachesync"
	"github.com/understudy-ha/understudy/internal/oserr"
	mirrorv1 "github.com/understudy-ha/understudy/proto/gen/understudy/mirror/v1"
)

// A line is the TCP connection that carries a master's stream to one standby: ReplicateRequest and ReplicateResponse messages, each
// preceded by its length. The sending goroutine writes to the socket and the receiving goroutine reads from it. A gRPC stream would add two
// goroutines at each end, and passing through them took a third of the time of a single commit between two processes.

// keepAlive detects a lost machine while the connection is idle.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 10 * time.Second, Interval: 2 * time.Second, Count: 3}

// deadPeerTimeout is how long keepAlive takes to give up. Data that was sent may stay unacknowledged by TCP for as long.
const deadPeerTimeout = 16 * time.Second

// openLine dials a peer and sends the hello.
func (h *Hub) openLine(ctx context.Context, r *remote, hello cachesync.Hello) (cachesync.Stream, cachesync.Answer, error) {
	s, err := h.dialLine(ctx, r)
	if err != nil {
		return nil, cachesync.Answer{}, err
	}
	answer, err := h.greet(s, hello)
	if err != nil {
		_ = s.call.raw.Close()
		return nil, cachesync.Answer{}, err
	}
	return s, answer, nil
}

// dialLine connects to a peer. The line ends with ctx.
func (h *Hub) dialLine(ctx context.Context, r *remote) (*stream, error) {
	raw, err := (&net.Dialer{KeepAliveConfig: keepAlive, Control: oserr.RefusePromptly}).DialContext(ctx, "tcp", r.address)
	if err != nil {
		if oserr.Refused(err) {
			err = fmt.Errorf("%w: %w", cachesync.ErrGone, err)
		}
		return nil, fmt.Errorf("replicate to %s: %w", r.id, err)
	}
	if h.identity != nil {
		raw = releasing{raw, h.identity.closeAtRevocation(raw)}
	}
	// Close the socket itself, without TLS's closing alert: what was written still arrives, and a blocked write returns.
	context.AfterFunc(ctx, func() { _ = raw.Close() })
	conn := raw
	if h.identity != nil {
		secured := tls.Client(raw, h.identity.config())
		if err := secured.HandshakeContext(ctx); err != nil {
			_ = raw.Close()
			if ctx.Err() != nil {
				r.stalledHandshakes.Add(1)
			} else if !cutOff(err) {
				h.turnAway(h.identity.authError(raw, err))
			}
			return nil, fmt.Errorf("replicate to %s: %w", r.id, err)
		}
		r.stalledHandshakes.Store(0)
		conn = secured
	}
	return &stream{peer: r.id, call: &lineCall{frames: newFrames(conn), raw: raw, first: linePreface}}, nil
}

// lineCall is the master's end of a line.
type lineCall struct {
	*frames
	raw   net.Conn
	first string // the preface, until it has been sent with the first message
}

// Send fails with io.EOF if the line has ended; Recv then returns the cause.
func (c *lineCall) Send(m *mirrorv1.ReplicateRequest) error {
	err := c.write(c.first, m)
	c.first = ""
	var failed net.Error
	if errors.As(err, &failed) || errors.Is(err, net.ErrClosed) || oserr.BrokenPipe(err) {
		return io.EOF
	}
	return err
}

func (c *lineCall) Recv() (*mirrorv1.ReplicateResponse, error) {
	m := &mirrorv1.ReplicateResponse{}
	if err := c.read(maxMessage, m); err != nil {
		return nil, err
	}
	return m, nil
}

// lineServe is the standby's end of a line.
type lineServe struct {
	*frames
	raw      net.Conn
	limit    int    // of the next message: maxHello for the first one, then maxMessage
	admitted func() // notifies the door that the hello has arrived
}

func (c *lineServe) Send(m *mirrorv1.ReplicateResponse) error { return c.write("", m) }

func (c *lineServe) Recv() (*mirrorv1.ReplicateRequest, error) {
	m := &mirrorv1.ReplicateRequest{}
	if err := c.read(c.limit, m); err != nil {
		return nil, err
	}
	if c.limit != maxMessage { // that was the hello
		c.limit = maxMessage
		c.admitted()
		if err := c.raw.SetDeadline(time.Time{}); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// linger is how long a standby keeps an ended line open, so that its last answer reaches the master.
const linger = time.Second

// serveLine serves a master until its line ends.
func (s *service) serveLine(raw, conn net.Conn, admitted func()) {
	// Every line ends with an error, even when the master just leaves. The master reports those that matter.
	_ = s.replicate(&lineServe{frames: newFrames(conn), raw: raw, limit: maxHello, admitted: admitted})
	// Closing a socket with unread data resets the connection, which may discard the last answer. So read to the end first.
	if half, ok := raw.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		_ = raw.SetDeadline(time.Now().Add(linger))
		_, _ = io.Copy(io.Discard, raw)
	}
}
