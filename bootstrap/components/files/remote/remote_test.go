package remote

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-ha/understudy/internal/connect"
	"github.com/understudy-ha/understudy/plugins/component"
)

func TestRefusedLoginIsRarelyRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logins Logins
		var attempts atomic.Int32
		var components sync.WaitGroup
		for range 8 {
			components.Go(func() {
				for begun := time.Now(); time.Since(begun) < 30*time.Minute; time.Sleep(time.Second) {
					err := logins.Try(t.Context(), []string{"server", "wrong"}, func() error {
						attempts.Add(1)
						time.Sleep(time.Second)
						return ErrLoginRefused
					})
					if !errors.Is(err, ErrLoginRefused) {
						t.Errorf("got %v", err)
					}
				}
			})
		}
		components.Wait()
		if attempts.Load() != 5 {
			t.Errorf("8 components made %d attempts in 30 minutes, want 5", attempts.Load())
		}
		if err := logins.Try(t.Context(), []string{"server", "corrected"}, func() error { return nil }); err != nil {
			t.Errorf("other credentials: %v", err)
		}
		for i := range 2 {
			down := fmt.Errorf("outage %d", i)
			if err := logins.Try(t.Context(), []string{"other"}, func() error { return down }); !errors.Is(err, down) {
				t.Errorf("an outage must not cause a pause, but got %v", err)
			}
		}
	})
}

// fakeSession waits for its wire to be cut if it is dead.
type fakeSession struct {
	wire         *Wire
	dead, closed bool
}

func (s *fakeSession) Close() { s.closed = true }

func (s *fakeSession) Ping() error {
	if s.dead {
		<-s.wire.life.Done()
		return io.ErrClosedPipe
	}
	return nil
}

func newFakePool(sessions *[]*fakeSession) *Pool[*fakeSession] {
	var mu sync.Mutex
	return NewPool(nil, Limits{Timeout: time.Minute, Connections: 2, PerAccount: true}, Login[*fakeSession]{Open: func(_ context.Context, wire *Wire) (*fakeSession, error) {
		mu.Lock()
		defer mu.Unlock()
		*sessions = append(*sessions, &fakeSession{wire: wire})
		return (*sessions)[len(*sessions)-1], nil
	}})
}

func TestPoolReplacesDeadSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sessions []*fakeSession
		pool := newFakePool(&sessions)
		var calls sync.WaitGroup
		for range 10 {
			calls.Go(func() { _ = pool.Do(t.Context(), func(*fakeSession) error { time.Sleep(time.Second); return nil }) })
		}
		if calls.Wait(); len(sessions) != 2 {
			t.Fatalf("10 calls have opened %d sessions, want 2", len(sessions))
		}
		sessions[0].dead, sessions[1].dead = true, true // a firewall has forgotten them
		time.Sleep(2 * pingAfter)
		begun := time.Now()
		err := pool.Do(t.Context(), (*fakeSession).Ping)
		synctest.Wait() // a timer closes the idle session
		if err != nil || time.Since(begun) != time.Minute || !sessions[0].closed || !sessions[1].closed {
			t.Errorf("want success after one timeout, with both dead sessions closed; got %v after %v", err, time.Since(begun))
		}
		if err := pool.Do(t.Context(), func(*fakeSession) error { panic("index out of range") }); err == nil || !sessions[2].closed {
			t.Errorf("a panic of the library must fail the call and end its session; got %v", err)
		}
	})
}

type slowSource struct{ left int }

func (s *slowSource) Read([]byte) (int, error) {
	if time.Sleep(time.Hour); s.left == 0 {
		return 0, io.EOF
	}
	s.left--
	return 1, nil
}

func TestWatchdog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := newFakePool(new([]*fakeSession))
		for name, c := range map[string]struct {
			call func(*Wire)
			cut  bool
		}{
			"slow source": {func(w *Wire) { _, _ = io.Copy(io.Discard, NewUpload(&slowSource{3}, 3, w.Watchdog)) }, false},
			"slow server": {func(w *Wire) {
				for range 100 {
					time.Sleep(59 * time.Second)
					w.Progress(1)
				}
			}, false},
			"silent server": {func(*Wire) { time.Sleep(61 * time.Second) }, true},
			"endless reply": {func(w *Wire) { w.Progress(maxReply + 1) }, true},
		} {
			err := pool.Do(t.Context(), func(s *fakeSession) error { c.call(s.wire); return s.wire.Err() })
			if (err != nil) != c.cut {
				t.Errorf("%s: got %v", name, err)
			}
		}
	})
}

func TestBackslashesInNames(t *testing.T) {
	for name, refused := range map[string]bool{
		`out/..\x`: true, `out/id-a\..\..\x`: true, `out/a\../x`: true,
		`out/a\b`: false, `out/a..\b`: false, `../out/x`: false,
	} {
		if err := CheckNewName(name); component.IsContent(err) != refused {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

// Two components share an account whose server allows one login, whether or not the options say so.
func TestAccountLimit(t *testing.T) {
	for _, c := range []struct {
		connections, refusals int
		settings              string
		perAccount            bool
	}{{1, 0, "", true}, {1, 0, "other", true}, {0, 1, "", true}, {0, 1, "other", true}, {1, 1, "", false}} {
		synctest.Test(t, func(t *testing.T) {
			var last *Wire
			process, refusals := &component.Scope{}, 0
			open := func(_ context.Context, wire *Wire) (*fakeSession, error) {
				if last != nil && last.Err() == nil {
					refusals++
					return nil, ErrBusy
				}
				last = wire
				return &fakeSession{wire: wire}, nil
			}
			var calls sync.WaitGroup
			for _, settings := range []string{"", c.settings} {
				pool := NewPool(process, Limits{time.Minute, c.connections, c.perAccount}, Login[*fakeSession]{Settings: settings, Open: open})
				for range 5 {
					calls.Go(func() {
						if err := pool.Do(t.Context(), func(*fakeSession) error { time.Sleep(5 * time.Second); return nil }); err != nil {
							t.Errorf("%+v: %v", c, err)
						}
					})
				}
			}
			calls.Wait()
			if time.Sleep(2 * shortIdleTime); refusals != c.refusals || last.Err() == nil {
				t.Errorf("%+v: %d refusals; the idle session has ended with %v", c, refusals, last.Err())
			}
		})
	}
}

func TestOpenReadersCauseNoDeadlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := newFakePool(new([]*fakeSession))
		for range 3 { // one more than the limit
			if _, err := pool.Open(t.Context(), func(*fakeSession) (io.ReadCloser, error) { return http.NoBody, nil }, nil); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestCertificateWithOnlyACommonName(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	for _, c := range []struct {
		host          string
		names         []string
		trusted, want bool
	}{{"bank", nil, true, true}, {"bank", nil, false, false}, {"other", nil, true, false}, {"bank", []string{"other"}, true, false}} {
		template := &x509.Certificate{DNSNames: c.names, NotAfter: time.Now().Add(time.Hour)}
		template.Subject.CommonName = "bank"
		raw, _ := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
		leaf, err := x509.ParseCertificate(raw)
		if err != nil {
			t.Fatal(err)
		}
		roots := x509.NewCertPool()
		if c.trusted {
			roots.AddCert(leaf)
		}
		if err := (trust{host: c.host, roots: roots}).verify(tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}}); (err == nil) != c.want {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestFailedDialIsReportedUntilASessionIsShared(t *testing.T) {
	var dials connect.Dials
	down, nothing := true, func(*fakeSession) error { return nil }
	pool := NewPool(nil, Limits{Timeout: time.Minute}, Login[*fakeSession]{Open: func(_ context.Context, wire *Wire) (_ *fakeSession, err error) {
		if down {
			_, err = wire.Dial("no port", nil)
		}
		return &fakeSession{wire: wire}, err
	}})
	defer pool.Close()
	ctx := dials.Observe(t.Context())
	if err := pool.Do(ctx, nothing); err == nil || !errors.Is(dials.Isolated(), err) {
		t.Errorf("the call returns %v, and %v is reported", err, dials.Isolated())
	}
	down = false
	if err := errors.Join(pool.Do(t.Context(), nothing), pool.Do(ctx, nothing), dials.Isolated()); err != nil {
		t.Errorf("with the session of another component: %v", err)
	}
}
