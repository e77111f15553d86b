package remote

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"sync"
	"time"
)

// ErrLoginRefused matches the error of a login whose credentials the server has refused.
var ErrLoginRefused = errors.New("the server refused the login")

// loginPauses are the times without an attempt after consecutive refusals; the last one repeats. Servers lock an account or an address
// after about five failures in ten minutes.
var loginPauses = [...]time.Duration{10 * time.Second, 2 * time.Minute, 10 * time.Minute, 15 * time.Minute}

// Logins keeps the components of a process from repeating a login that has been refused. The zero value is ready for use.
type Logins struct {
	mu       sync.Mutex
	accounts map[[sha256.Size]byte]*attempts
}

// attempts is guarded by Logins.mu.
type attempts struct {
	// accepted is set if the last attempt has succeeded. Until then, attempts are made one at a time, and trying is closed after each.
	accepted bool
	trying   chan struct{}
	// refusal is the last of so many consecutive refusals.
	refusal  error
	refusals int
	next     time.Time
}

// Try calls login, unless the same credentials have been refused recently. credentials include the server.
func (l *Logins) Try(ctx context.Context, credentials []string, login func() error) error {
	a, done, err := l.await(ctx, sha256.Sum256(fmt.Appendf(nil, "%q", credentials)))
	if err != nil {
		return err
	}
	defer done()
	err = login()
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case err == nil:
		a.accepted, a.refusals, a.next = true, 0, time.Time{}
	case errors.Is(err, ErrLoginRefused):
		if !time.Now().Before(a.next) { // concurrent refusals count once
			a.next = time.Now().Add(loginPauses[min(a.refusals, len(loginPauses)-1)])
			a.refusals++
		}
		a.accepted = false
		a.refusal = fmt.Errorf("%w (to keep the account from being locked, these credentials are tried again only after a pause of up to 15 minutes)", err)
		return a.refusal
	}
	return err
}

// await waits until an attempt may be made. done ends it.
func (l *Logins) await(ctx context.Context, key [sha256.Size]byte) (a *attempts, done func(), err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.accounts == nil {
		l.accounts = map[[sha256.Size]byte]*attempts{}
	}
	if a = l.accounts[key]; a == nil {
		a = &attempts{}
		l.accounts[key] = a
	}
	for a.trying != nil && ctx.Err() == nil {
		trying := a.trying
		l.mu.Unlock()
		select {
		case <-trying:
		case <-ctx.Done():
		}
		l.mu.Lock()
	}
	switch {
	case ctx.Err() != nil:
		return nil, nil, ctx.Err()
	case time.Now().Before(a.next):
		return nil, nil, a.refusal
	case a.accepted:
		return a, func() {}, nil
	}
	a.trying = make(chan struct{})
	return a, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		close(a.trying)
		a.trying = nil
	}, nil
}
