package redact

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
)

const (
	// Hidden replaces a secret.
	Hidden = "***"
	// minSecret is the length from which a secret is hidden wherever it appears. A shorter one is part of too many words, so it is
	// hidden only between the colon and the @ of a URL.
	minSecret = 4
)

// Secrets is a set of texts that must not be shown. The zero value is empty. It is safe for concurrent use.
type Secrets struct {
	mu sync.Mutex
	// known maps each form of a secret to its replacement; guarded by mu.
	known map[string]string
	// replacer is nil while the set is empty.
	replacer atomic.Pointer[strings.Replacer]
}

// Add adds secrets. It ignores empty texts, booleans, and expressions that are evaluated for each message.
func (s *Secrets) Add(secrets ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.known == nil {
		s.known = map[string]string{}
	}
	before := len(s.known)
	for _, secret := range secrets {
		switch secret = strings.TrimSpace(secret); {
		case secret == "" || secret == "true" || secret == "false" || strings.Contains(secret, "${!"):
		case len(secret) < minSecret:
			s.known[":"+secret+"@"] = ":" + Hidden + "@"
		default:
			for _, form := range forms(secret) {
				s.known[form] = Hidden
			}
		}
	}
	if len(s.known) == before {
		return
	}
	// The longest first, so that nothing is left of a secret that begins with another.
	longestFirst := func(a, b string) int { return cmp.Or(cmp.Compare(len(b), len(a)), cmp.Compare(a, b)) }
	var pairs []string
	for _, form := range slices.SortedFunc(maps.Keys(s.known), longestFirst) {
		pairs = append(pairs, form, s.known[form])
	}
	s.replacer.Store(strings.NewReplacer(pairs...))
}

// forms returns the spellings of a secret: as it is, decoded, and escaped for the parts of a URL, for Go and for JSON.
func forms(secret string) (all []string) {
	for _, text := range []string{secret, unescape(secret)} {
		if len(text) < minSecret {
			continue
		}
		quoted := strconv.Quote(text)
		encoded, _ := json.Marshal(text) // a string always encodes
		all = append(all, text, url.QueryEscape(text), url.PathEscape(text), (&url.URL{Path: text}).EscapedPath(), url.User(text).String(),
			quoted[1:len(quoted)-1], string(encoded[1:len(encoded)-1]))
	}
	return all
}

// Any reports whether the set has a secret.
func (s *Secrets) Any() bool { return s.replacer.Load() != nil }

// Hide returns text without the secrets.
func (s *Secrets) Hide(text string) string {
	if replacer := s.replacer.Load(); replacer != nil {
		return replacer.Replace(text)
	}
	return text
}

// Error returns an error whose text has no secrets, and that wraps err. It returns err itself if that has none, or is nil.
func (s *Secrets) Error(err error) error {
	if err == nil || !s.Any() {
		return err
	}
	text := err.Error()
	if hidden := s.Hide(text); hidden != text {
		return &redactedError{err: err, text: hidden}
	}
	return err
}

type redactedError struct {
	err  error
	text string
}

func (e *redactedError) Error() string { return e.text }
func (e *redactedError) Unwrap() error { return e.err }
