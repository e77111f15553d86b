// Package secrets finds the passwords and tokens of an adapter file, and keeps them out of the components' errors and log lines, and so
// out of the status, the mirror and the failed-message store.
package secrets

import (
	"regexp"
	"strings"
	"sync/atomic"

	"gopkg.in/yaml.v3"

	adapterfile "github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/bootstrap/internal/privatefile"
	"github.com/understudy-ha/understudy/internal/redact"
)

// Secrets are the credentials of an adapter file. The zero value has none. It is safe for concurrent use.
type Secrets struct {
	redact.Secrets
	credentials redact.Secrets
	readsFiles  atomic.Bool
	// base is nil unless Extension has made the set.
	base *Secrets
}

// readsFile matches a mapping that reads a file, or imports another mapping that may do so.
var readsFile = regexp.MustCompile(`\bfile(?:_rel)?\(|\b(?:from|import) +"`)

// New returns Secrets that include those of the files which mappings read at run time.
func New() *Secrets { return &Secrets{Secrets: redact.Secrets{Also: &privatefile.Secrets}} }

// Extension returns a set that hides all of s, and whose additions do not change s.
func (s *Secrets) Extension() *Secrets {
	extension := &Secrets{Secrets: redact.Secrets{Also: &s.Secrets}, credentials: redact.Secrets{Also: &s.credentials}, base: s}
	extension.readsFiles.Store(s.readsFiles.Load())
	return extension
}

// Includes reports whether s is other, or an extension of it.
func (s *Secrets) Includes(other *Secrets) bool { return s == other || s.base == other }

// Any reports whether there is a secret, or a mapping may read one later.
func (s *Secrets) Any() bool { return s.readsFiles.Load() || s.Secrets.Any() }

// Add adds credentials.
func (s *Secrets) Add(credentials ...string) {
	s.Secrets.Add(credentials...)
	s.credentials.Add(credentials...)
}

// AddPrivate adds values that must not be shown, but may be ordinary data, such as the customer numbers in a private table.
func (s *Secrets) AddPrivate(values ...string) { s.Secrets.Add(values...) }

// HideCredentials is Hide without the private values. It is for business keys, by which messages are found and erased.
func (s *Secrets) HideCredentials(text string) string { return s.credentials.Hide(text) }

// Learn adds the credentials in a resolved node.
func (s *Secrets) Learn(node *yaml.Node) {
	var found []string
	walk(node, "", "", func(parent, key string, node *yaml.Node) {
		switch node.Kind {
		case yaml.ScalarNode:
			found = append(found, InScalar(parent, key, node.Value)...)
			s.AddPrivate(redact.InLiterals(node.Value)...)
			if readsFile.MatchString(node.Value) {
				s.readsFiles.Store(true)
			}
		case yaml.MappingNode:
			found = append(found, inMapping(node)...)
		}
	})
	s.Add(found...)
}

// InScalar returns the credentials in the value of a key. parent is the key of the mapping that has it.
func InScalar(parent, key, value string) []string {
	if isParameters(parent) {
		return append(redact.InText(value), redact.InHeader(key, value)...)
	}
	if strings.HasSuffix(key, "signature") && choice.MatchString(value) {
		return nil
	}
	return append(redact.InText(value), redact.InSetting(key, value)...)
}

// choice matches a short word. A signature is computed, so such a value says what to do with one, as in inner-signature: remove.
var choice = regexp.MustCompile(`^[a-z]{1,8}$`)

// inMapping returns the encoded form of a login, and the credentials in keys: {password:x} without a space is one key.
func inMapping(node *yaml.Node) (found []string) {
	var user, password string
	for key, value := range document.Pairs(node) {
		switch key.Value {
		case "username":
			user = value.Value
		case "password":
			password = value.Value
		default:
			found = append(found, redact.InYAML(key.Value)...)
		}
	}
	if password != "" {
		found = append(found, redact.BasicAuth(user, password))
	}
	return found
}

// LearnVariables adds the credentials among the environment variables that an unresolved node refers to.
func (s *Secrets) LearnVariables(node *yaml.Node, lookup func(name string) (string, bool)) {
	var found []string
	walk(node, "", "", func(_, key string, node *yaml.Node) {
		if node.Kind == yaml.ScalarNode {
			found = append(found, adapterfile.SecretVariables(key+": "+node.Value, lookup)...)
		}
	})
	s.Add(found...)
}

// isParameters reports whether the keys of the mapping with this name are HTTP headers, request parameters or environment variables.
func isParameters(name string) bool {
	return strings.HasSuffix(name, "headers") || strings.HasSuffix(name, "params") || name == "env"
}

// walk visits every value with its key, and with the key of the mapping that has it. The items of a list have the key of the list.
func walk(node *yaml.Node, parent, key string, visit func(parent, key string, node *yaml.Node)) {
	if node == nil {
		return
	}
	visit(parent, key, node)
	if node.Kind != yaml.MappingNode {
		for _, child := range node.Content {
			walk(child, parent, key, visit)
		}
	}
	for name, value := range document.Pairs(node) {
		walk(value, key, name.Value, visit)
	}
}
