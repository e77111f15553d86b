package connect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

// A one-way connection to a silent server is kept, because closing it loses data, and its user has no timeout. So it is reported instead.

// unreadAfter is long, because the host of a slow reader announces free room only in large steps.
const unreadAfter = 20 * time.Second

// ErrStalled matches the errors of [Stalled].
var ErrStalled = errors.New("the server is silent")

var (
	errDead   = errors.New("its host acknowledges no packets")
	errUnread = errors.New("it has stopped reading")
	errFrozen = errors.New("it does not answer a new connection")
)

// Stalled returns why an open connection with [Dialer.OneWay] to one of these host:port makes no progress, or nil.
func Stalled(addresses ...string) error {
	stalls.mu.Lock()
	defer stalls.mu.Unlock()
	for life, s := range stalls.byLife {
		if life.Err() == nil && slices.Contains(addresses, s.address) {
			return fmt.Errorf("%s: %w: %w", s.address, ErrStalled, s.cause)
		}
	}
	return nil
}

type stall struct {
	address string
	cause   error
}

// stallList identifies a connection by Conn.life, which does not keep it from the garbage collector.
type stallList struct {
	mu     sync.Mutex
	byLife map[context.Context]stall
}

// stalls belongs to the process, because the users of such connections dial without the context of a component.
var stalls = stallList{byLife: map[context.Context]stall{}}

func (l *stallList) set(c *Conn, cause error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.byLife[c.life] = stall{c.address, cause}
	maps.DeleteFunc(l.byLife, func(life context.Context, s stall) bool { return s.cause == nil || life.Err() != nil })
}

func (c *Conn) stall() error {
	switch {
	case unacknowledgedFor(c.TCP) >= deadAfter:
		return errDead
	case unreadFor(c.TCP) >= cmp.Or(c.dialer.unreadAfter, unreadAfter):
		return errUnread
	case c.dialer.Greeting != nil && c.firstAnswer() == 0 && c.waited() >= deadAfter, c.dialer.ProbeEvery > 0 && c.ignoresProbes():
		return errFrozen
	}
	return nil
}

// pulse is the state of the probes of Dialer.ProbeEvery.
type pulse struct {
	// answered is when a probe last ended in time.
	answered time.Time
	// useless is set if the first one did not. The server may accept only one connection at a time, so it gets no more.
	useless bool
}

// ignoresProbes sends a probe if one is due, and reports whether a server that has answered an earlier one ignores it.
func (c *Conn) ignoresProbes() bool {
	c.mu.Lock()
	heard, first := c.heard, c.pulse.answered.IsZero()
	c.mu.Unlock()
	if heard.IsZero() || c.pulse.useless || !first && min(time.Since(heard), time.Since(c.pulse.answered)) < c.dialer.ProbeEvery {
		return false
	}
	_, err := c.probeOwn(probeTime + 2*c.firstAnswer())
	if timedOut(err) {
		c.pulse.useless = first
		return !first
	}
	if !errors.Is(err, context.Canceled) {
		c.pulse.answered = time.Now()
	}
	return false
}
