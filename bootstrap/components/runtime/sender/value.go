package sender

import (
	"encoding/base64"
	"encoding/json"
	"regexp"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/credential"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

// value is one piece of a request's metadata.
type value struct {
	// name is in lower case.
	name, text string
	// named is set if a step refers to the name, and visible if a step may read the value without that.
	named, visible bool
}

// endsIn matches the names that end in one of some words. A prefix of the option metadata may stand before them.
func endsIn(words string) *regexp.Regexp {
	return regexp.MustCompile(`(?:^|[^a-z])(?:` + strings.ReplaceAll(words, "-", "[-_]?") + `)$`)
}

var (
	// ofAttempt matches what describes one attempt, and is never a login: traces, times, counters and encodings.
	ofAttempt = endsIn(`trace-parent|trace-state|baggage|b3(?:-\w+)?|trace(?:-id|-context)?|span-id|parent-id|sampled|sampling-priority|` +
		`request-id|correlation-id|date|time|timestamp|nonce|attempts?|attempt-(?:count|number)|retry(?:-count|-num|-reason)?|retries|` +
		`idempotency-key|possible-duplicate|content-(?:type|length|encoding)|accept-encoding|connection|expect|http-server-credentials`)
	// ofConnection matches what proxies and the transport determine. It counts only if a step names it, as in a list of allowed addresses.
	ofConnection = endsIn(`forwarded(?:-for|-host|-port|-proto|-server)?|via|host|(?:real|client|connecting|remote)-ip|cf-ray|request-start|` +
		`envoy-.*|proxy-authorization|tls-version|tls-cipher-suite|http-server-url`)
	// signature matches the names of the credentials that a sender calculates for each attempt.
	signature = regexp.MustCompile(`(?:(?:signature|hmac)(?:[-_]?(?:input|(?:v|sha|ed)?\d+))?|sig|dpop)$`)
	// signedParameter matches the values that contain such a credential, as in the schemes Digest, OAuth and AWS4-HMAC-SHA256.
	signedParameter = regexp.MustCompile(`(?i)[ ,](?:oauth_)?(?:signature|nonce)=`)
	// parameter matches a name with its value in such a header.
	parameter = regexp.MustCompile(`([\w*-]+)\s*=\s*("(?:[^"\\]|\\.)*"|[^\s,;]*)`)
	// lasting matches the credentials that stay the same for months.
	lasting = regexp.MustCompile(`(?:key|password|passwd|pwd|passphrase|secret)$`)
)

const tlsSubject = "http_server_tls_subject"

// temporaryAWSKey is the prefix of the access keys of sessions.
const temporaryAWSKey = "ASIA"

func (v value) isCredential() bool {
	// All cookies together include those of load balancers.
	return credential.Is(v.name) && v.name != credential.MetaKey && !strings.HasSuffix(v.name, "cookie")
}

// mayBeLogin reports whether a repeat needs the same value to get the first reply.
func (v value) mayBeLogin() bool {
	matters := v.named || v.visible || v.isCredential()
	if !matters || ofAttempt.MatchString(v.name) {
		return false
	}
	return v.named || !ofConnection.MatchString(v.name)
}

// separatesSenders reports whether a repeat with another value is refused. Without a reply to lose, it is refused only for a value that is
// certain to be the same in each attempt.
func (v value) separatesSenders(replies bool) bool {
	hasSigner := v.signer() != ""
	if v.isSigned() && !hasSigner || ofConnection.MatchString(v.name) {
		return false
	}
	_, isBasic := cutScheme(v.text, "basic")
	isLasting := hasSigner || v.name == tlsSubject || v.isCredential() && (isBasic || lasting.MatchString(v.name))
	if replies {
		return v.named || isLasting
	}
	return v.named && isLasting
}

func (v value) isSigned() bool {
	return signature.MatchString(v.name) || signedParameter.MatchString(v.text)
}

// signer returns the account that a signed value names, or "". It is not verified, so it must never decide who gets a reply.
func (v value) signer() string {
	if !v.isSigned() {
		return ""
	}
	for _, match := range parameter.FindAllStringSubmatch(v.text, -1) {
		text := strings.Trim(match[2], `"`)
		switch strings.ToLower(match[1]) {
		case "username", "username*", "oauth_consumer_key", "keyid":
			return text
		case "credential": // AWS appends a scope with the date to the key, and renews a temporary key within hours
			if key, _, _ := strings.Cut(text, "/"); !strings.HasPrefix(key, temporaryAWSKey) {
				return key
			}
		}
	}
	return ""
}

func cutScheme(text, scheme string) (rest string, found bool) {
	first, rest, _ := strings.Cut(text, " ")
	if !strings.EqualFold(first, scheme) {
		return text, false
	}
	return strings.TrimSpace(rest), true
}

// accountIn returns the issuer and the subject of a JSON Web Token, which outlast its renewal, and any other text as it is. They are not
// verified, so they must never decide who gets a reply.
func accountIn(text string) string {
	token, _ := cutScheme(text, "bearer")
	pieces := strings.Split(token, ".")
	if len(pieces) != 3 {
		return text
	}
	var claims struct{ Iss, Sub string }
	payload, err := base64.RawURLEncoding.DecodeString(pieces[1])
	if err != nil || json.Unmarshal(payload, &claims) != nil || claims.Sub == "" {
		return text
	}
	return claims.Iss + " " + claims.Sub
}

// field matches a name with its value in JSON, XML or a form.
var field = regexp.MustCompile(`"([\w.-]+)"\s*:\s*("(?:[^"\\]|\\.)*"|\d+)|<([\w.:-]+)[^<>]*>([^<]+)|([\w.-]+)=("[^"]*"|[^&\s"]*)`)

// maxSearched is how many bytes of a content are searched for credentials.
const maxSearched = 64 << 10

// credentialsIn returns the names and the values of the credentials in the first part of a batch.
func credentialsIn(batch ports.Batch) (found []string) {
	own, err := message.Own(batch)
	if err != nil {
		return nil
	}
	content, _ := own.View()[0].AsBytes() // Benthos never returns an error
	for _, match := range field.FindAllStringSubmatch(string(content[:min(len(content), maxSearched)]), -1) {
		if name := match[1] + match[3] + match[5]; credential.Is(name) {
			found = append(found, name, match[2]+match[4]+match[6])
		}
	}
	return found
}
