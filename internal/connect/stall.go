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

// firstProbes is how many probes a server gets that has never answered one. It may accept only one connection at a time.
const firstProbes = 3

// pulse is the state of the probes of Dialer.ProbeEvery.
type pulse struct {
	// answered is when a probe last ended in time. ignored counts the others.
	answered time.Time
	ignored  int
}

// due reports whether to probe a server that has last sent something at heard, and should have since limit.
func (p *pulse) due(heard, limit time.Time) bool {
	if p.answered.IsZero() {
		return p.ignored < firstProbes
	}
	return heard.Before(limit) && p.answered.Before(limit)
}

// note takes the result of a probe, and reports whether a server that has answered an earlier one has ignored it.
func (p *pulse) note(result error, now time.Time) bool {
	if timedOut(result) {
		p.ignored++
		return !p.answered.IsZero()
	}
	if !errors.Is(result, context.Canceled) {
		p.answered = now
	}
	return false
}

func (c *Conn) ignoresProbes() bool {
	c.mu.Lock()
	heard := c.heard
	c.mu.Unlock()
	if heard.IsZero() || !c.pulse.due(heard, time.Now().Add(-c.dialer.ProbeEvery)) {
		return false
	}
	_, err := c.probeOwn(probeTime + 2*c.firstAnswer())
	return c.pulse.note(err, time.Now())
}
