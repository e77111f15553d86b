package httpclient

import (
	"cmp"
	"context"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"sync"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// session is the state of a login that all clients with equal settings share. The ticket stays in the memory of this process. Only the
// pace of refused logins goes into the mirror. It is safe for concurrent use.
type session struct {
	shared *Shared
	// mirrorPath names the pace in the mirror.
	mirrorPath func() string
	// saving keeps the writes of the mirror in their order.
	saving sync.Mutex

	mu sync.Mutex // guards the fields below
	// current is nil before the first login, and after one that has failed. stale is set once a server has refused it. It then stays in
	// use until the pace allows a login, because the refusal may apply to one address only.
	current *ticket
	stale   bool
	// updated is current with the cookies that responses have replaced.
	updated *ticket
	// running is closed at the end of the login in progress. It is nil if there is none.
	running chan struct{}
	// pace protects the account after refused logins, and renewals limit the logins that do not help.
	pace     loginPace
	renewals map[expirySign]*renewals
	// failure describes the last login, if that has failed.
	failure string
	// mirrored is the text in the mirror that pace includes.
	mirrored string
}

func newSession(shared *Shared, id [sha256.Size]byte) *session {
	return &session{shared: shared, renewals: map[expirySign]*renewals{}, mirrorPath: sync.OnceValue(func() string {
		// The id is a digest of the password, so the name in the mirror is made expensive to guess.
		const iterations, length = 100_000, 16
		name, _ := pbkdf2.Key(sha256.New, string(id[:]), []byte("understudy session"), iterations, length) // the parameters are valid
		return "/session/" + hex.EncodeToString(name)
	})}
}

// acquire returns the ticket, and logs in if that is needed and allowed. fresh is set if the login has ended during this call.
func (s *session) acquire(ctx context.Context, client *sessionClient) (_ *ticket, fresh bool, _ error) {
	for ; ; fresh = true {
		current, running, err := s.next()
		switch {
		case current != nil || err != nil:
			return current, fresh, err
		case running == nil:
			if err := s.logIn(ctx, client); err != nil {
				return nil, false, err
			}
			continue
		}
		select {
		case <-running:
		case <-ctx.Done():
			return nil, false, ctx.Err()
		}
	}
}

// next returns the ticket, a login to wait for, or why there is neither. If all are nil, the caller must call logIn.
func (s *session) next() (_ *ticket, running <-chan struct{}, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running != nil {
		return nil, s.running, nil
	}
	if s.current != nil && !s.stale {
		return s.current, nil, nil
	}
	if mirror := s.shared.currentMirror(); mirror != nil {
		if text := mirror.Recall(s.mirrorPath()); text != s.mirrored {
			s.mirrored = text
			s.pace.adopt(text, time.Now())
		}
	}
	switch {
	case s.pace.allows(time.Now()):
		s.running = make(chan struct{})
		return nil, nil, nil
	case s.current != nil:
		return s.current, nil, nil
	}
	return nil, nil, fmt.Errorf("the login %s%s", cmp.Or(s.failure, "was refused before the last takeover or restart"), s.pauseLocked())
}

// pause explains why there is no new login, or returns "".
func (s *session) pause() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pauseLocked()
}

func (s *session) pauseLocked() string {
	if s.pace.refusals == 0 || s.pace.allows(time.Now()) {
		return ""
	}
	return "; to keep the account from being locked, the next login is at " + s.pace.next.UTC().Format("15:04:05 MST") +
		", or as soon as you deploy a corrected session"
}

// logIn records the result of a login. It returns an error only if this node has lost its role.
func (s *session) logIn(ctx context.Context, client *sessionClient) error {
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		close(s.running)
		s.running = nil
	}()
	if err := component.HostFrom(ctx).Leads(); err != nil {
		return err
	}
	made, failure := client.logIn(ctx)
	s.mu.Lock()
	if made != nil {
		s.shared.sessions.hide(s, made.secrets(client.cookie))
	}
	s.current, s.updated, s.stale, s.failure = made, made, false, ""
	switch {
	case failure == nil:
		s.pace.outages = 0
	case failure.refused:
		s.pace.refuse(time.Now(), failure.pause)
	default:
		s.pace.fail(time.Now(), failure.pause)
	}
	if failure != nil {
		s.failure = "at " + plainURL(client.address) + " " + failure.Error()
	}
	s.mu.Unlock()
	if failure != nil && failure.refused {
		client.save(ctx)
	}
	return nil
}

// refused notes a sign that a server has not accepted a ticket from a step. A 401 for a fresh ticket counts as a refused login, because
// some servers set a cookie for a wrong password too. It reports whether the pace has changed.
func (s *session) refused(used *ticket, step string, sign expirySign, fresh bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if used != s.current {
		return false
	}
	if s.renewals[sign] == nil {
		s.renewals[sign] = &renewals{failing: map[string]bool{}}
	}
	now := time.Now()
	s.passOtherSignsLocked(sign, step, false, now)
	if admitted, exempt := s.renewals[sign].admit(step, now); admitted && !fresh {
		s.stale = true
		if exempt {
			s.pace.next = now
		}
	}
	if sign != signUnauthorized || !fresh || !s.pace.allows(now) {
		return false
	}
	s.stale = true
	s.pace.refuse(now, 0)
	return true
}

// passed notes that a request of a step has ended without a sign of expiry. It reports whether the pace has changed.
func (s *session) passed(used *ticket, step string, succeeded bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if used != s.current {
		return false
	}
	now := time.Now()
	s.passOtherSignsLocked(noSign, step, succeeded, now)
	if !succeeded || s.pace.refusals == 0 {
		return false
	}
	s.pace.succeed(now)
	return true
}

// passOtherSignsLocked notes that a step has got a response with this sign, and so with none of the others.
func (s *session) passOtherSignsLocked(got expirySign, step string, succeeded bool, now time.Time) {
	for sign, r := range s.renewals {
		if sign == got {
			continue
		}
		r.pass(step, succeeded, now)
		if sign == signUnauthorized && len(r.failing) == 0 { // the next 401 is a new expiry, however soon it comes
			delete(s.renewals, sign)
		}
	}
}

// save passes the pace on to the next master. It does not end with ctx, because a stop may be followed by a takeover.
func (s *session) save(ctx context.Context) error {
	mirror := s.shared.currentMirror()
	if mirror == nil {
		return nil
	}
	s.saving.Lock()
	defer s.saving.Unlock()
	s.mu.Lock()
	text := s.pace.encode()
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), mirrorTimeout)
	defer cancel()
	if err := mirror.Remember(ctx, s.mirrorPath(), text); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mirrored = text
	return nil
}
