package remote

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"math"
	"net"
	"regexp"
	"slices"
	"sync"
	"time"
)

const (
	// idleTime is how long an unused session stays open. The only login of an account is released after shortIdleTime, because other
	// nodes and programs need it too.
	idleTime, shortIdleTime = 30 * time.Second, 2 * time.Second
	// learnedFor is how long no further login is tried after the server has refused one. The cause may also be a changed password, so
	// this must be long enough not to lock the account.
	learnedFor = 10 * time.Minute
	// stuckAfter is how long all sessions must have waited for this process before the limit is exceeded.
	stuckAfter = time.Second
)

// ErrBusy matches the error of a login that the server has refused because of a limit.
var ErrBusy = errors.New("the server accepts no further connection now")

// limitText matches what servers say about their limits, but not "too many authentication failures" or "maximum login attempts".
var limitText = regexp.MustCompile(`(?i)(too many|maximum|max\.? number)[\w ]{0,30}(connections|clients|sessions|users|hosts)|(connection|session|user) limit|already logged in`)

// NamesLimit reports whether the text of a refused login blames a limit of the server.
func NamesLimit(err error) bool { return limitText.MatchString(err.Error()) }

type accounts[S Session] struct {
	mu     sync.Mutex
	byName map[string]*account[S] // guarded by mu
}

func (all *accounts[S]) get(name string) *account[S] {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byName[name] == nil {
		all.byName[name] = &account[S]{
			turn: make(chan struct{}, 1), returned: make(chan struct{}, 1), pools: map[*Pool[S]]bool{}, lent: map[*lease[S]]*Pool[S]{},
		}
	}
	return all.byName[name]
}

// account has the sessions of one user at one server. Their number is limited by the largest Limits.Connections with PerAccount, and by the
// number at which the server has refused a login.
//
// A file that is copied within the account needs two sessions at once. So if all sessions wait for this process rather than for the server,
// one more is opened.
type account[S Session] struct {
	// turn is held by the call that gets the next session, so calls are served in order, and log in one at a time.
	turn chan struct{}
	// returned is signalled when a session is put back.
	returned chan struct{}
	// failed is the last login that has failed. Guarded by turn.
	failed struct {
		settings string
		at       time.Time
		err      error
	}

	mu sync.Mutex
	// The rest is guarded by mu. The most recently used of the idle sessions is the last.
	pools     map[*Pool[S]]bool
	idle      []*lease[S]
	lent      map[*lease[S]]*Pool[S]
	learned   int
	learnedAt time.Time
}

type lease[S Session] struct {
	session  S
	wire     *Wire
	settings string
	// used is when it was last put back, or zero. expiry runs while it is idle.
	used   time.Time
	expiry *time.Timer
}

func (l *lease[S]) close() {
	l.session.Close()
	l.wire.Cut(net.ErrClosed)
}

func (a *account[S]) limitLocked() (limit int) {
	for pool := range a.pools {
		if pool.limits.PerAccount {
			limit = max(limit, pool.limits.Connections)
		}
	}
	if limit = cmp.Or(limit, math.MaxInt); a.learned > 0 && time.Since(a.learnedAt) < learnedFor {
		return min(limit, a.learned)
	}
	return limit
}

// take waits for an idle session, or for room to open one.
func (a *account[S]) take(ctx context.Context, p *Pool[S]) (*lease[S], error) {
	began := time.Now()
	select {
	case a.turn <- struct{}{}:
		defer func() { <-a.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	for ctx.Err() == nil {
		l, room, stuck := a.reuse(p)
		switch {
		case l != nil && l.settings == p.login.Settings:
			return l, nil
		case l != nil:
			l.wire.Cut(ErrAbandoned)
			a.put(l)
		case !room && !stuck:
			select {
			case <-a.returned:
			case <-time.After(stuckAfter):
			case <-ctx.Done():
			}
		case a.failed.settings == p.login.Settings && a.failed.at.After(began): // the calls in line must not each wait for a timeout
			return nil, a.failed.err
		default:
			l, err := a.open(ctx, p)
			if err == nil || ctx.Err() != nil {
				return l, err
			}
			if !room || !a.learn(p, err) {
				a.failed.settings, a.failed.at, a.failed.err = p.login.Settings, time.Now(), err
				return nil, err
			}
		}
	}
	return nil, ctx.Err()
}

// reuse lends an idle session: one with the settings of the pool, or at the limit any, which then has to make room.
func (a *account[S]) reuse(p *Pool[S]) (l *lease[S], room, stuck bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.pools[p], stuck = true, true
	room = len(a.idle)+len(a.lent) < a.limitLocked()
	for i, l := range slices.Backward(a.idle) {
		if l.settings == p.login.Settings || i == 0 && !room {
			l.expiry.Stop()
			l.wire.Stop() // its idle time does not count as stuck
			a.idle, a.lent[l] = slices.Delete(a.idle, i, i+1), p
			return l, room, false
		}
	}
	for l := range a.lent {
		stuck = stuck && l.wire.stoppedFor() >= stuckAfter
	}
	return nil, room, stuck
}

func (a *account[S]) open(ctx context.Context, p *Pool[S]) (*lease[S], error) {
	l := &lease[S]{wire: newWire(ctx, p.limits.Timeout), settings: p.login.Settings}
	if err := l.wire.run(ctx, func() (err error) { l.session, err = p.login.Open(ctx, l.wire); return err }); err != nil {
		if l.wire.Cut(err); errors.Is(err, fs.ErrPermission) { // of a local file or a firewall; callers would take it for that of the folder
			err = errors.New(err.Error())
		}
		return nil, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lent[l] = p
	return l, nil
}

// learn reports whether a failed login shows the server's limit. Many servers do not say so, but the same login has worked before.
func (a *account[S]) learn(p *Pool[S], failure error) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	open := slices.AppendSeq(slices.Clone(a.idle), maps.Keys(a.lent))
	if !slices.ContainsFunc(open, func(l *lease[S]) bool { return l.settings == p.login.Settings || errors.Is(failure, ErrBusy) }) {
		return false
	}
	a.learned, a.learnedAt = len(open), time.Now()
	return true
}

func (a *account[S]) put(l *lease[S]) {
	a.mu.Lock()
	broken := l.wire.Err()
	lost := broken != nil && !errors.Is(broken, context.Canceled) && !errors.Is(broken, ErrAbandoned)
	if delete(a.lent, l); broken == nil {
		idle := idleTime
		if a.limitLocked() == 1 {
			idle = shortIdleTime
		}
		l.used, a.idle = time.Now(), append(a.idle, l)
		l.expiry = time.AfterFunc(idle, func() { a.closeIdle(func(other *lease[S]) bool { return other == l }) })
	} else if lost {
		a.learned = 0 // the failed login may have been the beginning of this outage
	}
	a.mu.Unlock()
	if broken != nil {
		l.close()
		a.closeIdle(func(*lease[S]) bool { return lost }) // they have probably met the same fate, and each would fail one call
	}
	select {
	case a.returned <- struct{}{}:
	default:
	}
}

// closeIdle calls selected with mu locked.
func (a *account[S]) closeIdle(selected func(*lease[S]) bool) {
	var closing, staying []*lease[S]
	a.mu.Lock()
	for _, l := range a.idle {
		if selected(l) {
			closing = append(closing, l)
		} else {
			staying = append(staying, l)
		}
	}
	a.idle = staying
	a.mu.Unlock()
	for _, l := range closing {
		l.expiry.Stop()
		l.close()
	}
}

func (a *account[S]) leave(p *Pool[S]) {
	a.mu.Lock()
	delete(a.pools, p)
	for l, user := range a.lent {
		if user == p {
			l.wire.Cut(ErrAbandoned)
		}
	}
	used := map[string]bool{}
	for pool := range a.pools {
		used[pool.login.Settings] = true
	}
	a.mu.Unlock()
	a.closeIdle(func(l *lease[S]) bool { return !used[l.settings] })
}
