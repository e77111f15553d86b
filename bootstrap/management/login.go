package management

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"math"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"time"
)

// maxBody is the greatest size of a request's body.
const maxBody = 64 << 10

// login authenticates operators by a token from the token file. The token comes in an Authorization header, or is exchanged for a session
// by the web page.
type login struct {
	// file is the token file. It is read for each request, so that a change of it counts at once.
	file string
	// cookie is the name of the session's cookie; several nodes of one machine share the cookies of a browser. secure: it travels by TLS only.
	cookie   string
	secure   bool
	sessions sessions
	guesses  guesses
	log      *slog.Logger
	now      func() time.Time
}

func newLogin(file, node string, secure bool, log *slog.Logger) *login {
	sum := sha256.Sum256([]byte(node))
	l := &login{file: file, cookie: "understudy-" + hex.EncodeToString(sum[:4]), secure: secure, log: log, now: time.Now}
	if secure {
		l.cookie = "__Host-" + l.cookie // browsers take such a cookie from this host by TLS only
	}
	return l
}

// refusal is an answer to a request that is not served.
type refusal struct {
	code int
	text string
	// wait is when it may be tried again.
	wait time.Duration
}

func (r *refusal) write(w http.ResponseWriter) {
	if r.wait > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(int(math.Ceil(r.wait.Seconds()))))
	}
	if r.code == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", "Bearer")
	}
	w.Header().Set("Cache-Control", "no-store")
	http.Error(w, r.text, r.code)
}

// identify returns the operator that sent a request. active is as in sessions.find.
func (l *login) identify(r *http.Request, active bool) (operator, *refusal) {
	if token, given := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer "); given {
		return l.byToken(r, strings.TrimSpace(token))
	}
	if cookie, err := r.Cookie(l.cookie); err == nil {
		if who, ok := l.sessions.find(cookie.Value, l.now(), active); ok {
			if operators, err := readOperators(l.file); err != nil {
				return operator{}, l.unreadable(err)
			} else if _, still := byToken(operators, who.token); still {
				return who, nil
			}
			l.sessions.end(cookie.Value) // the token has been replaced
		}
	}
	return operator{}, &refusal{code: http.StatusUnauthorized, text: "log in first: with a token of this node's token file, in a header Authorization: Bearer TOKEN, or on the page"}
}

// knows reports whether an operator sent a request, which does not prolong the session. l may be nil.
func (l *login) knows(r *http.Request) bool {
	if l == nil {
		return false
	}
	_, refused := l.identify(r, false)
	return refused == nil
}

func (l *login) byToken(r *http.Request, token string) (who operator, refused *refusal) {
	from, _ := netip.ParseAddrPort(r.RemoteAddr)
	ok, wait := l.guesses.try(from.Addr(), l.now(), func() (right bool) {
		operators, err := readOperators(l.file)
		if err != nil {
			refused = l.unreadable(err)
			return true // an unreadable file is no wrong guess of the client
		}
		who, right = byToken(operators, sha256.Sum256([]byte(token)))
		return right
	})
	switch {
	case refused != nil, ok:
		return who, refused
	case wait > 0:
		return who, &refusal{code: http.StatusTooManyRequests, text: "too many wrong tokens came from this address; try again later", wait: wait}
	}
	l.log.Warn("a client has sent a wrong token over HTTP", "from", r.RemoteAddr)
	return who, &refusal{code: http.StatusUnauthorized, text: "no operator of this node has this token"}
}

func (l *login) unreadable(err error) *refusal {
	l.log.Error("no operator can log in over HTTP", "error", err)
	return &refusal{code: http.StatusServiceUnavailable, text: "the token file of this node cannot be used; its log has the reason"}
}

// state is what the page knows of the login.
type state struct {
	// Possible: the node has a token file. Operator is the name of the user who is logged in, or empty.
	Possible bool   `json:"possible"`
	Operator string `json:"operator"`
}

// serveLogin adds the paths by which the page logs in and out. l is nil on a node without a token file.
func serveLogin(mux *http.ServeMux, l *login) {
	tell := func(w http.ResponseWriter, s state) {
		text, err := json.Marshal(s)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		writeJSON(w, http.StatusOK, append(text, '\n'))
	}
	mux.HandleFunc("GET /login", func(w http.ResponseWriter, r *http.Request) {
		s := state{Possible: l != nil}
		if _, err := r.Cookie(cookieOf(l)); err == nil {
			who, _ := l.identify(r, false)
			s.Operator = who.name
		}
		tell(w, s)
	})
	if l == nil {
		return
	}
	mux.HandleFunc("POST /login", func(w http.ResponseWriter, r *http.Request) {
		var given struct {
			Token string `json:"token"`
		}
		text, refused := body(w, r, maxBody)
		if refused == nil && json.Unmarshal(text, &given) != nil {
			refused = &refusal{code: http.StatusBadRequest, text: `want {"token": "..."}`}
		}
		var who operator
		if refused == nil {
			who, refused = l.byToken(r, strings.TrimSpace(given.Token))
		}
		if refused != nil {
			refused.write(w)
			return
		}
		l.log.Info("an operator has logged in over HTTP", "operator", who.name, "from", r.RemoteAddr)
		l.setCookie(w, l.sessions.begin(who, l.now()), 0)
		tell(w, state{Possible: true, Operator: who.name})
	})
	mux.HandleFunc("POST /logout", func(w http.ResponseWriter, r *http.Request) {
		if cookie, err := r.Cookie(l.cookie); err == nil {
			l.sessions.end(cookie.Value)
		}
		l.setCookie(w, "", -1)
		tell(w, state{Possible: true})
	})
}

func cookieOf(l *login) string {
	if l == nil {
		return ""
	}
	return l.cookie
}

func (l *login) setCookie(w http.ResponseWriter, value string, maxAge int) {
	http.SetCookie(w, &http.Cookie{
		Name: l.cookie, Value: value, Path: "/", MaxAge: maxAge, HttpOnly: true, Secure: l.secure, SameSite: http.SameSiteStrictMode,
	})
}

// body reads a request's body, which must have the content type JSON. A form on another site cannot send that.
func body(w http.ResponseWriter, r *http.Request, limit int64) ([]byte, *refusal) {
	if kind, _, _ := strings.Cut(r.Header.Get("Content-Type"), ";"); strings.TrimSpace(kind) != "application/json" {
		return nil, &refusal{code: http.StatusUnsupportedMediaType, text: "want Content-Type: application/json"}
	}
	text, err := io.ReadAll(http.MaxBytesReader(w, r.Body, limit))
	if errors.As(err, new(*http.MaxBytesError)) {
		return nil, &refusal{code: http.StatusRequestEntityTooLarge, text: "the request is too large"}
	}
	if err != nil {
		return nil, &refusal{code: http.StatusBadRequest, text: "the request could not be read"}
	}
	return text, nil
}
