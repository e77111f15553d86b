package httpserver

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/problem"
	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/plugins/component"
)

// answerByContent settles each message of an endpoint as its content says, until the test ends.
func answerByContent(t *testing.T, e *Endpoint) {
	t.Helper()
	failures := map[string]error{
		"reused": component.ErrIDReused, "busy": component.ErrNotStarted, "down": errors.New("down"),
		"invalid": &component.ExplainedError{Reason: "no id", Err: component.Content(errors.New("no id"))},
	}
	go func() {
		for x, err := e.receive(t.Context()); err == nil; x, err = e.receive(t.Context()) {
			content := string(x.messages[0].Content)
			if content == "absent" {
				x.respond(t.Context(), component.Response{Status: http.StatusNotFound})
			}
			x.settle(failures[content])
		}
	}()
}

// A partner is accepted once, and then sends another request five times.
func TestWhatAPortTurnsAway(t *testing.T) {
	const token = "Authorization:agreed"
	for name, c := range map[string]struct {
		request        string // method, path, content and a header
		status, counts int
		lockout        bool
	}{
		"another method":     {"PUT /post x " + token, 405, 5, true},
		"too large":          {"POST /post 0123456789abcdef " + token, 413, 5, true},
		"an unknown coding":  {"POST /post x " + token + " Content-Encoding:rot13", 415, 5, true},
		"another path":       {"POST /v2/post x " + token, 404, 5, true},
		"an unclean path":    {"POST //post x " + token, 301, 5, true},
		"always the same id": {"POST /post reused " + token, 422, 5, true},

		"logins-refused has it": {"POST /post x Authorization:wrong", 401, 5, false},
		"a stranger":            {"PUT /post x User-Agent:scanner", 405, 5, false},
		"a probe":               {"HEAD /post x " + token, 405, 5, false},
		"a reply":               {"POST /post absent " + token, 404, 0, false},
		"a validation":          {"POST /post invalid " + token, 422, 0, false},
		"try again":             {"POST /post busy " + token, 503, 0, false},
		"the rate limit":        {"POST /limited x " + token, 429, 0, false},
		"a receiver is down":    {"POST /post down " + token, 502, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			env, routes := component.Env{Path: "shop/web/orders/consumer", Process: &component.Scope{}}, &Mux{}
			for _, path := range []string{"/post", "/limited"} {
				e := testEndpoint(t, "{max_size: 10, login: {bearer_token: agreed}}")
				e.problems, e.unpack = problem.For(env), true
				e.logins, e.signatures = newRefusals(&e.endpointConfig, e.log)
				if path == "/limited" {
					e.access = func(context.Context) (time.Duration, error) { return time.Second, nil }
				}
				answerByContent(t, e)
				routes.Handle(NewRoute(path, e.verbs...), e)
			}
			requests := problem.For(env).Requests()
			server := New(Config{Name: "port 80", Requests: requests, Logger: slog.New(slog.DiscardHandler)}, routes)
			send := func(text string) int {
				words, response := strings.Fields(text), httptest.NewRecorder()
				request := httptest.NewRequestWithContext(t.Context(), words[0], words[1], strings.NewReader(words[2]))
				for _, header := range words[3:] {
					key, value, _ := strings.Cut(strings.Replace(header, "Authorization:", "Authorization:Bearer ", 1), ":")
					request.Header.Set(key, value)
				}
				server.handler.ServeHTTP(response, request)
				return response.Code
			}
			if status := send("POST /post x " + token); status != http.StatusOK {
				t.Fatalf("the first request gets %d", status)
			}
			for range health.MostRefusals {
				if status := send(c.request); status != c.status {
					t.Fatalf("status %d", status)
				}
			}
			count, lockouts := requests.TurnedAway("orders")+requests.TurnedAway(""), requests.Lockouts(time.Now())
			if count != uint64(c.counts) || (len(lockouts) > 0) != c.lockout {
				t.Errorf("%d turned away, lockouts %v", count, lockouts)
			}
		})
	}
}

func TestAProbeOfTheWholeServerIsNotTurnedAway(t *testing.T) {
	requests := &health.Requests{}
	server := New(Config{Address: "127.0.0.1:0", Requests: requests, Logger: slog.New(slog.DiscardHandler)}, &Mux{})
	if err := server.Acquire(t.Context()); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = server.Release(t.Context()) }()
	conn, err := net.Dial("tcp", server.addr.String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, _ = conn.Write([]byte("OPTIONS * HTTP/1.0\r\n\r\n"))
	response, err := io.ReadAll(conn)
	if err != nil || !strings.HasPrefix(string(response), "HTTP/1.0 200") {
		t.Fatalf("got %q, %v", response, err)
	}
	for isOpen := true; isOpen; runtime.Gosched() {
		isOpen = false
		for range server.open.open.Range {
			isOpen = true
		}
	}
	if got := requests.TurnedAway(""); got != 0 {
		t.Errorf("%d turned away", got)
	}
}

func TestWhichConnectionsAreTurnedAway(t *testing.T) {
	write := func(text string) func(net.Conn) {
		return func(c net.Conn) {
			_, _ = c.Write([]byte(text))
			_, _ = c.Read(make([]byte, 1)) // the server has decided
		}
	}
	handshake := func(config *tls.Config) func(net.Conn) {
		return func(c net.Conn) { _ = tls.Client(c, config).HandshakeContext(t.Context()) }
	}
	for name, c := range map[string]struct {
		secure     bool
		client     func(net.Conn)
		turnedAway uint64
	}{
		"an untrusted certificate": {true, handshake(&tls.Config{ServerName: "example.com"}), 1},
		"HTTP to a port with TLS":  {true, write("POST /post HTTP/1.1\r\nHost: a\r\n\r\n"), 1},
		"a malformed request":      {false, write("POST /post HTTP/1.1\r\nno header\r\n\r\n"), 1},
		"a request":                {false, write("POST /post HTTP/1.1\r\nHost: a\r\n\r\n"), 0},
		"a probe of the port":      {false, func(net.Conn) {}, 0},
		"a probe of a TLS port":    {true, func(net.Conn) {}, 0},
		"a probe with a handshake": {true, handshake(&tls.Config{InsecureSkipVerify: true}), 0},
	} {
		t.Run(name, func(t *testing.T) {
			quiet := slog.New(slog.DiscardHandler)
			p := &port{requests: &health.Requests{}, log: quiet}
			open, closed := &connections{port: p}, make(chan struct{})
			server := httptest.NewUnstartedServer(p.watch(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})))
			server.Config.ErrorLog, server.Config.ConnContext = slog.NewLogLogger(quiet.Handler(), slog.LevelWarn), open.begin
			server.Config.ConnState = func(conn net.Conn, state http.ConnState) {
				if open.note(conn, state); state == http.StateClosed {
					close(closed)
				}
			}
			if c.secure {
				server.StartTLS()
			} else {
				server.Start()
			}
			defer server.Close()
			conn, err := net.Dial("tcp", server.Listener.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			c.client(conn)
			_ = conn.(*net.TCPConn).CloseWrite() // the server may have closed the connection
			<-closed
			_ = conn.Close()
			if got := p.requests.TurnedAway(""); got != c.turnedAway {
				t.Errorf("%d turned away", got)
			}
		})
	}
}
