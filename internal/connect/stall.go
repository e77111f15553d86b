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

// unreadAfter is long, because the host of a slow reader announces free room only in large steps. Linux does so about every 128 KiB, which
// takes two minutes at ten short messages a second.
const unreadAfter = 5 * time.Minute

// ErrStalled matches the errors of [Stalled].
var ErrStalled = errors.New("the server is silent")

var (
	errDead   = errors.New("its host acknowledges no packets")
	errUnread = errors.New("it has stopped reading")
	errFrozen = errors.New("it does not answer a new connection")
)

// Stalled returns why an open connection with [Dialer.OneWay] to one of these host:port makes no progress, or nil.
func Stalled(addresses ...string) error { return stalls.find(addresses, errDead, errFrozen, errUnread) }

// StalledSource is [Stalled] for a user that only receives. Unread data is then that of another connection to the same server.
func StalledSource(addresses ...string) error { return stalls.find(addresses, errDead, errFrozen) }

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

func (l *stallList) find(addresses []string, causes ...error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for life, s := range l.byLife {
		if life.Err() == nil && slices.Contains(addresses, s.address) && slices.Contains(causes, s.cause) {
			return fmt.Errorf("%s: %w: %w", s.address, ErrStalled, s.cause)
		}
	}
	return nil
}

func (l *stallList) set(c *Conn, cause error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.byLife[c.life] = stall{c.address, cause}
	maps.DeleteFunc(l.byLife, func(life context.Context, s stall) bool { return s.cause == nil || life.Err() != nil })
}

// stall leaves an unanswered handshake to the user that waits for it, because the other connections to that server may work.
func (c *Conn) stall() error {
	switch {
	case unacknowledgedFor(c.TCP) >= deadAfter:
		return errDead
	case unreadFor(c.TCP) >= cmp.Or(c.dialer.unreadAfter, unreadAfter):
		return errUnread
	case c.dialer.ProbeEvery > 0 && c.ignoresProbes():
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
	// reported is when the server began to count as frozen, or zero.
	reported time.Time
}

// due reports whether to probe a server that has last sent something at heard, and should have since limit.
func (p *pulse) due(heard, limit time.Time) bool {
	if !p.reported.IsZero() && heard.After(p.reported) { // it runs, and may have no room for another connection
		*p = pulse{}
	}
	if p.answered.IsZero() {
		return p.ignored < firstProbes
	}
	return heard.Before(limit) && p.answered.Before(limit)
}

// note takes the result of a probe, and reports whether a server that has answered an earlier one has ignored it.
func (p *pulse) note(result error, now time.Time) bool {
	if timedOut(result) {
		if p.ignored++; p.answered.IsZero() {
			return false
		}
		p.reported = cmp.Or(p.reported, now)
		return true
	}
	if !errors.Is(result, context.Canceled) {
		*p = pulse{answered: now}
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
