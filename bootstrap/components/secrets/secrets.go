// Package secrets keeps passwords and tokens of an adapter file out of everything that the product writes or answers: errors, and
// with them the status, the answers to senders and the failed-message store, and the lines of the log.
package secrets

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/components/document"
)

// Secrets are the texts that must not be shown. The zero value has none. It is safe for concurrent use.
type Secrets struct {
	mu sync.Mutex
	// known are the secrets as they may appear; guarded by mu.
	known []string
	// hide replaces them; nil if there are none.
	hide atomic.Pointer[strings.Replacer]
}

const (
	// hidden stands where a secret was.
	hidden = "***"
	// shortest is how long a secret has to be to be hidden wherever it appears. A shorter one is part of too many words, so it is
	// hidden only between the colon and the @ of a URL.
	shortest = 4
)

var (
	// secretNames end the names of options, headers and parameters whose value is a secret, in lower case without - and _.
	secretNames = []string{
		"password", "passwd", "pwd", "passphrase", "secret", "token", "apikey", "accesskey", "secretkey", "privatekey", "authorization", "cookie", "signature", "sig",
	}
	login     = regexp.MustCompile(`(?:://|^)[^\s:/@?#]*:([^\s/]+)@`)
	parameter = regexp.MustCompile(`(?:^|[?&\s])([\w.-]+)=([^&#\s]+)`)
	path      = regexp.MustCompile(`https?://[^\s/?#]+/([^\s?#]+)`)
	mixed     = regexp.MustCompile(`^[\w-]*(?:[a-z][\w-]*[A-Z]|[A-Z][\w-]*[a-z])[\w-]*$`)
	hex       = regexp.MustCompile(`^[0-9a-f]{32,}$`)
)

// isToken says whether a part of a URL's path can only be a token, as webhooks have them: it is long, and no words.
func isToken(segment string) bool {
	return hex.MatchString(segment) || len(segment) >= 20 && strings.ContainsAny(segment, "0123456789") && mixed.MatchString(segment)
}

func isSecret(name string) bool {
	plain := strings.NewReplacer("-", "", "_", "").Replace(strings.ToLower(name))
	return slices.ContainsFunc(secretNames, func(end string) bool { return strings.HasSuffix(plain, end) })
}

// Learn finds the secrets of a resolved node.
func (s *Secrets) Learn(node *yaml.Node) {
	var found []string
	find(node, &found)
	if len(found) == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, secret := range found {
		s.known = append(s.known, forms(secret)...)
	}
	// The longest first, so that nothing is left of a secret that contains another.
	slices.SortFunc(s.known, func(a, b string) int { return cmp.Or(cmp.Compare(len(b), len(a)), cmp.Compare(a, b)) })
	s.known = slices.Compact(s.known)
	pairs := make([]string, 0, 2*len(s.known))
	for _, form := range s.known {
		replacement := hidden
		if strings.HasPrefix(form, ":") && strings.HasSuffix(form, "@") {
			replacement = ":" + hidden + "@"
		}
		pairs = append(pairs, form, replacement)
	}
	s.hide.Store(strings.NewReplacer(pairs...))
}

// forms are the ways in which a secret may stand in a text.
func forms(secret string) []string {
	if len(secret) < shortest {
		return []string{":" + secret + "@"}
	}
	quoted := strconv.Quote(secret)
	all := []string{secret, url.QueryEscape(secret), url.PathEscape(secret), quoted[1 : len(quoted)-1]}
	if plain, err := url.PathUnescape(secret); err == nil && len(plain) >= shortest {
		all = append(all, plain)
	}
	return all
}

func find(node *yaml.Node, found *[]string) {
	if node == nil {
		return
	}
	for key, value := range document.Pairs(node) {
		if value.Kind == yaml.ScalarNode && isSecret(key.Value) {
			add(found, value.Value)
		}
	}
	if node.Kind == yaml.ScalarNode {
		for _, match := range login.FindAllStringSubmatch(node.Value, -1) {
			add(found, match[1])
		}
		for _, match := range path.FindAllStringSubmatch(node.Value, -1) {
			for segment := range strings.SplitSeq(match[1], "/") {
				if isToken(segment) {
					add(found, segment)
				}
			}
		}
		for _, match := range parameter.FindAllStringSubmatch(node.Value, -1) {
			if isSecret(match[1]) {
				add(found, match[2])
			}
		}
	}
	for _, child := range node.Content {
		find(child, found)
	}
}

// add takes a secret, and what follows the kind of login in a header: Bearer abc. What messages say is none of the configuration's.
func add(found *[]string, text string) {
	if text == "" || strings.Contains(text, "${!") || text == "true" || text == "false" {
		return
	}
	*found = append(*found, text)
	if _, credentials, has := strings.Cut(text, " "); has && credentials != "" {
		*found = append(*found, credentials)
	}
}

// Hide returns a text without the secrets.
func (s *Secrets) Hide(text string) string {
	if hide := s.hide.Load(); hide != nil {
		return hide.Replace(text)
	}
	return text
}

// Any says whether there are any.
func (s *Secrets) Any() bool { return s.hide.Load() != nil }
