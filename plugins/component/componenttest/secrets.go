package componenttest

import (
	"encoding/base64"
	"encoding/hex"
	"net/url"
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/plugins/component"
)

// checkSecrets provokes the errors that tend to quote a login. A refused login is no fault of the message, so it must be temporary.
func checkSecrets(b *bench) {
	if len(b.Secrets) == 0 {
		b.Skipf("the fixture has no Secrets")
	}
	if b.Denied != "" {
		if n, err := b.build(b.definition, b.Denied); err == nil {
			if err := n.try("with a wrong login"); !isTemporary(err) {
				b.Fatalf("with a wrong login the result must be a temporary failure, but is: %v", err)
			}
			n.close()
		}
	}
	if b.Outage != nil {
		end := b.begin(b.Outage)
		n := b.newNode(b.definition)
		_ = n.try("during an outage")
		end()
		n.close()
	}
	b.start().work(1)
}

// findSecrets fails the check if a secret is left after the node has removed those that it detects.
func (b *bench) findSecrets() {
	var hidden redact.Secrets
	hidden.Add(b.memberSecrets...)
	for _, options := range []string{b.Options, b.Denied} {
		if node, err := component.ParseYAML(options); err == nil {
			hidden.Add(component.Parse(b.definition.Spec.Options, node, "").Secrets()...)
			hidden.Add(detectedSecrets(node)...)
		}
	}
	for place, text := range map[string]string{"an error or the log": hidden.Hide(b.shown.String()), "an id or metadata": b.carried.String()} {
		for _, secret := range b.Secrets {
			if line, found := lineWith(text, spellings(secret)); found {
				b.Errorf("the secret %q is visible in %s; mark its option as Secret, and do not log it in an encoded form:\n%s", secret, place, line)
			}
		}
	}
}

// detectedSecrets returns the credentials that the node finds by their form, such as the password in a URL.
func detectedSecrets(node component.Node) []string {
	found := append(redact.InText(node.Text), redact.InSetting(node.Key, node.Text)...)
	for _, item := range node.Items {
		found = append(found, detectedSecrets(item)...)
	}
	return found
}

// spellings returns a secret in the usual encodings. In base64 it may begin at three offsets, and its first and last group depend on
// the surrounding text.
func spellings(secret string) []string {
	quoted := strconv.Quote(secret)
	all := []string{secret, quoted[1 : len(quoted)-1], url.QueryEscape(secret), url.PathEscape(secret), hex.EncodeToString([]byte(secret))}
	for skip := range 3 {
		if whole := (len(secret) - skip) / 3 * 3; whole >= 6 {
			middle := []byte(secret[skip : skip+whole])
			all = append(all, base64.StdEncoding.EncodeToString(middle), base64.URLEncoding.EncodeToString(middle))
		}
	}
	return all
}

func lineWith(text string, words []string) (string, bool) {
	for line := range strings.Lines(text) {
		for _, word := range words {
			if strings.Contains(line, word) {
				return line, true
			}
		}
	}
	return "", false
}
