package connect

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"sync"
	"syscall"
	"time"
	"weak"
)

const (
	// deadAfter is how long a host may acknowledge no packet before its connections are given up for another host.
	deadAfter = 4 * time.Second
	// unansweredAfter is how long a caller must have waited in vain for the server to count as silent.
	unansweredAfter = 500 * time.Millisecond
	checkEvery      = time.Second
	// timePerByte extends Dialer.AnswerWithin, because a ping waits behind the data that a slow line is still sending.
	timePerByte = time.Second / (16 << 10)
	// tlsRecord begins a TLS handshake.
	tlsRecord = "\x16\x03"
)

// Conn is a TCP connection that closes itself when its server is dead or frozen and there is another one to try. Without another one, the
// timeouts of its user apply, so that a short fault of the network interrupts nothing.
type Conn struct {
	net.Conn
	// TCP is the same connection.
	TCP     *net.TCPConn
	dialer  Dialer
	address string
	opened  time.Time
	// life ends with Close.
	life context.Context
	end  context.CancelFunc
	// Only check uses patience and pulse.
	patience patience
	pulse    pulse

	mu    sync.Mutex // guards the rest
	timer *time.Timer
	// asked is when the wait for the server began, or zero after a read. written counts the bytes since then.
	asked   time.Time
	written int
	// reading is when the current Read began, or zero.
	reading time.Time
	// heard is when data last arrived.
	heard time.Time
	// encrypted is set if the connection has begun with a TLS handshake.
	encrypted bool
	// answeredAfter is how long the first answer took, or 0 before it.
	answeredAfter time.Duration
	// cause is why the connection has closed itself.
	cause     error
	onSilence func(error)
	// userWaited is the argument of MeasureWait, or nil.
	userWaited func() time.Duration
}

func newConn(tcp *net.TCPConn, dialer Dialer, address string) *Conn {
	c := &Conn{Conn: tcp, TCP: tcp, dialer: dialer, address: address, opened: time.Now(), asked: time.Now(), onSilence: func(error) {}}
	c.life, c.end = context.WithCancel(context.Background())
	c.mu.Lock()
	defer c.mu.Unlock()
	// Some libraries drop a connection without closing it, so the timer must not keep it from the garbage collector.
	self, end := weak.Make(c), c.end
	c.timer = time.AfterFunc(checkEvery, func() {
		if conn := self.Value(); conn != nil {
			conn.check()
		} else {
			end()
		}
	})
	return c
}

// OnSilence sets a function that is called when the connection closes itself.
func (c *Conn) OnSilence(notify func(cause error)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.onSilence = notify
}

// MeasureWait sets the function that returns how long the user has been waiting for the server. It is for libraries that also read
// while they expect nothing.
func (c *Conn) MeasureWait(waited func() time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.userWaited = waited
}

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (int, error) {
	c.mu.Lock()
	c.reading = time.Now()
	c.mu.Unlock()
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.mu.Lock()
		if c.answeredAfter == 0 {
			c.answeredAfter = max(time.Since(c.opened), 1)
			silent.remove(c.address, c.RemoteAddr().String())
		}
		c.asked, c.reading, c.written, c.heard = time.Time{}, time.Time{}, 0, time.Now()
		c.mu.Unlock()
	}
	return n, c.explain("read", err)
}

// Write implements net.Conn.
func (c *Conn) Write(p []byte) (int, error) {
	c.mu.Lock()
	if c.answeredAfter == 0 && c.written == 0 {
		c.encrypted = bytes.HasPrefix(p, []byte(tlsRecord))
	}
	if c.written += len(p); c.asked.IsZero() {
		c.asked = time.Now()
	}
	c.mu.Unlock()
	n, err := c.Conn.Write(p)
	return n, c.explain("write", err)
}

// SyscallConn implements syscall.Conn, with which drivers check idle connections.
func (c *Conn) SyscallConn() (syscall.RawConn, error) { return c.TCP.SyscallConn() }

// Close implements net.Conn. If the server owes an answer, it is tried last from now on.
func (c *Conn) Close() error {
	c.mu.Lock()
	if c.life.Err() == nil && (c.cause != nil || !c.dialer.OneWay && c.waitedLocked() >= unansweredAfter) {
		silent.add(c.address, c.RemoteAddr().String())
	}
	if !c.dialer.OneWay && !c.reading.IsZero() && isResending(c.TCP) {
		_ = c.TCP.SetLinger(0) // The kernel would deliver the abandoned request when the host returns, even after its repeat.
	}
	c.end()
	c.timer.Stop()
	c.mu.Unlock()
	return c.Conn.Close()
}

func (c *Conn) firstAnswer() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.answeredAfter
}

func (c *Conn) waited() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.userWaited != nil {
		return c.userWaited()
	}
	if c.asked.IsZero() && !c.reading.IsZero() { // a server can freeze in the middle of an answer
		return time.Since(c.reading)
	}
	return c.waitedLocked()
}

func (c *Conn) waitedLocked() time.Duration {
	if c.asked.IsZero() {
		return 0
	}
	return time.Since(c.asked)
}

func (c *Conn) explain(operation string, err error) error {
	if err == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cause == nil {
		return err
	}
	return &net.OpError{Op: operation, Net: "tcp", Addr: c.RemoteAddr(), Err: c.cause}
}

// silenceError matches net.ErrClosed, by which libraries recognize a lost connection.
type silenceError time.Duration

func (e silenceError) Error() string {
	return fmt.Sprintf("the server has been silent for %s", time.Duration(e))
}

func (silenceError) Unwrap() error { return net.ErrClosed }

func (c *Conn) check() {
	dead := c.isDead()
	frozen := !dead && c.isFrozen()
	if c.dialer.OneWay && !dead && !frozen {
		stalls.set(c, c.stall())
	}
	c.mu.Lock()
	switch limit := c.dialer.AnswerWithin; {
	case c.life.Err() != nil:
	case dead:
		c.cause = silenceError(deadAfter)
	case frozen:
		c.cause = silenceError(c.patience.limit() + probeTime)
	case limit > 0 && c.waitedLocked() >= limit+time.Duration(c.written)*timePerByte:
		c.cause = silenceError(limit)
	default:
		c.timer.Reset(checkEvery)
	}
	cause, notify := c.cause, c.onSilence
	c.mu.Unlock()
	if cause != nil {
		if !c.dialer.OneWay {
			_ = c.TCP.SetLinger(0) // unsent data must not arrive when the host returns
		}
		notify(cause) // first, so that the user has the cause when its call fails
		_ = c.Close()
	}
}
