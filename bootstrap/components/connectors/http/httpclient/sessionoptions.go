package httpclient

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
	"golang.org/x/net/http/httpguts"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/exact"
	"github.com/understudy-ha/understudy/plugins/component"
)

// SessionOption is the option with which a client logs in by a request.
const SessionOption = "session"

// sessionOption has no options "cookie" and "token", because the values under such names are hidden as secrets.
func sessionOption() component.Option {
	return component.Option{
		Name: SessionOption, Type: component.TypeObject, Doc: "A [login request](http-logins.md#sessions) that returns a cookie or a token.",
		Options: []component.Option{
			textOption("url", "Required: the address of the login."),
			{Name: "verb", Type: component.TypeString, Default: http.MethodPost, Doc: "Its HTTP method."},
			{Name: "headers", Type: component.TypeMap, Doc: "Its headers."},
			{Name: "form", Type: component.TypeMap, Doc: "Its body, as the fields of a form."},
			{Name: "json", Type: component.TypeAny, Doc: "Its body, as a value that is sent as JSON."},
			secretOption("payload", "Its body, as text."),
			textOption("cookie-name", "The cookie that a successful login sets. It is sent with the other cookies of that response."),
			textOption("value", "An expression that takes a token from the response, such as `this.token` or `@\"x-auth-token\"`."),
			textOption("header", "The header that carries `value`. The default is `Authorization`."),
			textOption("prefix", "The text before `value` in that header. Without `header`, the default is `Bearer` and a space."),
		},
	}
}

// sessionConfig describes a login.
type sessionConfig struct {
	// id is equal for equal settings.
	id      [sha256.Size]byte
	address *url.URL
	verb    string
	headers http.Header
	body    []byte
	// cookie is "" or value is nil if the session has no such part.
	cookie         string
	value          *bloblang.Executor
	header, prefix string
	// servers are the origins that may get the session.
	servers []*url.URL
}

// readSession returns nil without the option. c has the other options of the client.
func readSession(client *component.Config, c *config) *sessionConfig {
	options := client.Object(SessionOption)
	isSet := func(option component.Node) bool { return option.Text != "" || len(option.Items) > 0 }
	if !slices.ContainsFunc(options.Node().Items, isSet) { // Benthos adds empty options
		return nil
	}
	s := &sessionConfig{verb: options.String("verb"), headers: http.Header{}, cookie: options.String("cookie-name")}
	var err error
	if s.address, err = parseURL(options.String("url")); err != nil {
		options.Errorf("url", "want the address of the login, such as https://example.com/login")
		return nil
	}
	s.servers = []*url.URL{s.address}
	if own, fixed := c.address.origin(); fixed {
		s.servers = append(s.servers, own)
	}
	s.readRequest(options)
	s.readValue(options)
	hasOtherLogin := c.bearer != "" || c.oauth2.enabled || c.security.signs()
	if hasOtherLogin && s.value != nil && s.header == "Authorization" {
		client.Errorf(SessionOption, "the header Authorization is used by another login of this component; remove that, or set header")
	}
	// A client certificate may decide who logs in.
	s.id = sha256.Sum256(fmt.Appendf(nil, "%q %q %v", []string{
		s.address.String(), s.verb, string(s.body), s.cookie, options.String("value"), s.header, s.prefix,
	}, s.headers, c.security.options["tls"]))
	return s
}

func (s *sessionConfig) readRequest(options *component.Config) {
	if !httpguts.ValidHeaderFieldName(s.verb) { // a method has the same syntax
		options.Errorf("verb", "want one such as POST")
	}
	var bodies []string
	if payload := options.String("payload"); payload != "" {
		s.body, bodies = []byte(payload), append(bodies, "payload")
	}
	if fields := options.Map("form"); len(fields) > 0 {
		form := url.Values{}
		for name, value := range fields {
			form.Set(name, value)
		}
		s.body, bodies = []byte(form.Encode()), append(bodies, "form")
		s.headers.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	if value := options.Any("json"); value.Shape != component.ShapeNull {
		var err error
		if s.body, err = json.Marshal(value.Value()); err != nil || value.Shape == component.ShapeScalar {
			options.Errorf("json", "want a mapping such as {user: shop}; for a text, use payload")
		}
		bodies = append(bodies, "json")
		s.headers.Set("Content-Type", "application/json")
	}
	if len(bodies) > 1 {
		options.Errorf(bodies[1], "a request has one body; remove %s or %s", bodies[0], bodies[1])
	}
	for name, value := range options.Map("headers") {
		if !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			options.Errorf("headers", "%q is not a valid header", name)
		}
		s.headers.Set(name, value)
	}
	for _, option := range options.Node().Items {
		if hasExpression(option) {
			options.Errorf(option.Key, "all messages share the session, so it cannot have ${! }; use a variable such as ${PASSWORD}")
		}
	}
}

func hasExpression(option component.Node) bool {
	return strings.Contains(option.Text, "${!") || slices.ContainsFunc(option.Items, hasExpression)
}

func (s *sessionConfig) readValue(options *component.Config) {
	s.header, s.prefix = http.CanonicalHeaderKey(options.String("header")), options.String("prefix")
	source := options.String("value")
	if source == "" {
		if s.cookie == "" || s.header+s.prefix != "" {
			options.Errorf("value", "want an expression that takes the token from the response, such as this.token; or set only cookie-name")
		}
		return
	}
	var err error
	if s.value, err = exact.Parse(source); err != nil {
		options.Errorf("value", "want an expression such as this.token: %v", err)
	}
	if s.header == "" {
		s.header, s.prefix = "Authorization", cmp.Or(s.prefix, "Bearer ")
	}
	if !httpguts.ValidHeaderFieldName(s.header) || !httpguts.ValidHeaderFieldValue(s.prefix) {
		options.Errorf("header", "want the name of a header, such as X-Session, and a prefix without control characters")
	}
}

// serves reports whether a request to this address may carry the session.
func (s *sessionConfig) serves(address *url.URL) bool {
	return slices.ContainsFunc(s.servers, func(server *url.URL) bool { return isSameOrigin(server, address) })
}

// isSameOrigin compares scheme, host and port.
func isSameOrigin(a, b *url.URL) bool {
	usual := map[string]string{"http": "80", "https": "443"}[a.Scheme]
	return a.Scheme == b.Scheme && strings.EqualFold(a.Hostname(), b.Hostname()) && cmp.Or(a.Port(), usual) == cmp.Or(b.Port(), usual)
}
