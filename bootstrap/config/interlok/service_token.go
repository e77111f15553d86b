package interlok

import (
	"regexp"
	"slices"
	"strings"
)

// token is an OAuth token that Interlok stores in the metadata. Here it becomes the login of the requests that send it, so it is neither
// mirrored nor stored with a failed message.
type token struct {
	at *element
	// key is its metadata, and login the option oauth2 of a request.
	key   string
	login *object
	sent  bool
}

func tokenServices() map[string]service {
	return map[string]service{"get-oauth-token": getToken, "get-and-cache-oauth-token": getToken}
}

func getToken(s *scope, e *element) []step {
	endToken(s)
	e.ignore("cache-key", "connection") // each request keeps its token
	if s.flow.depth-len(s.expanding) > 1 || e.parent.parent.kind() == "clone-message-service-list" {
		e.gap("a token is supported only for all messages; move this service out of conditions, branches and splitters")
	}
	writer, builder := e.child("access-token-writer"), e.required("access-token-builder")
	choose(writer, "token writer", map[string]bool{"oauth-access-token-to-metadata": true})
	key := writer.text("token-key", e.text("token-key", "Authorization"))
	grant := formLogin
	if builder.kind() == "google-cloud-access-token-builder" {
		grant = googleLogin
	}
	if login := grant(s, builder); login != nil {
		s.flow.token = &token{at: e, key: key, login: login}
		e.differs("the token is not metadata: each request that sends it fetches one, and keeps it until it expires or is refused")
	}
	return nil
}

func googleLogin(s *scope, builder *element) *object {
	e := builder.required("credentials")
	inactive(e, "key-file-credentials")
	e.required("scope")
	var scopes []string
	for _, c := range e.each("scope") {
		scopes = append(scopes, strings.TrimSpace(c.ownRef()))
	}
	return fields("enabled", true, "service_account_file", fixedPath(s, e.required("json-key-file")), "scopes", scopes)
}

// formLogin returns the login for a builder that posts a form, or nil after a gap.
func formLogin(_ *scope, builder *element) *object {
	translate, found := choose(builder, "token builder", map[string]func(*element) (url string, form *object){
		"oauth-access-token-via-form": formGrant,
		"salesforce-access-token":     salesforceGrant, "azure-client-secret-access-token": azureGrant,
	})
	if !found {
		return nil
	}
	url, form := translate(builder)
	if mentions(form, "%message{") || mentions(url, "%message{") {
		builder.gap("a login that depends on the message is not supported")
	}
	login, others := fields("enabled", true, "token_url", strings.TrimSpace(url)), fields()
	for i, name := range form.keys {
		if option := map[string]string{"client_id": "client_key", "client_secret": "client_secret"}[name]; option != "" {
			login.set(option, form.values[i])
		} else {
			others.set(name, form.values[i:i+1])
		}
	}
	builder.differs("the client's secret is tried as basic authentication, and then in the form")
	return login.set("endpoint_params", others)
}

func salesforceGrant(e *element) (string, *object) {
	return e.ref("token-url", "https://login.salesforce.com/services/oauth2/token"), fields("grant_type", "password",
		"client_id", e.required("consumer-key").ownRef(), "client_secret", secret(e.required("consumer-secret")),
		"username", e.required("username").ownRef(), "password", secret(e.required("password")))
}

func azureGrant(e *element) (string, *object) {
	e.only("validate-authority", "false")
	authority := strings.TrimSpace(e.text("authority-url", "https://login.microsoftonline.com/common/"))
	return strings.TrimSuffix(authority, "/") + "/oauth2/token", fields("client_id", e.required("client-id").ownRef(),
		"client_secret", secret(e.required("client-secret")), "resource", e.required("resource").ownRef())
}

// formGrant takes the form from the constants that the services directly before the token's have added to the metadata.
func formGrant(e *element) (string, *object) {
	response := e.child("response-handler")
	choose(response, "response handler", map[string]bool{"oauth-json-response": true})
	response.only("access-token-path", "$.access_token")
	response.only("token-type-path", "$.token_type")
	response.ignore("expires-path", "expiry-converter", "refresh-token-path") // a token that has expired is refused, and replaced
	filter := e.child("form-builder")
	form, items := fields(), e.parent.parent.children
	for _, before := range slices.Backward(items[:slices.Index(items, e.parent)]) {
		if before.kind() != "add-metadata-service" || !before.boolean("enabled", true) || !before.boolean("overwrite", true) {
			break
		}
		for _, c := range before.each("metadata-element") {
			if key := c.text("key", ""); form.get(key) == nil && (filter == nil && usualField.MatchString(key) || passes(filter, key)) {
				form.set(key, c.ref("value", ""))
			}
		}
	}
	if form.get("grant_type") == nil || form.get("client_id") == nil {
		e.gap("the form must have grant_type and client_id, and come from an add-metadata-service directly before this service")
	}
	e.differs("the form has only these fields: %s", strings.Join(form.keys, ", "))
	return e.required("token-url").ownRef(), form
}

var usualField = regexp.MustCompile(`client_id|client_secret|grant_type|refresh_token|username|password`)

// passes reports whether a key passes a filter that selects by patterns.
func passes(filter *element, key string) bool {
	matches := func(option string) bool {
		found := false
		for _, e := range filter.each(option) {
			found = regexp.MustCompile(regexpAt(e, e.ownText(), searchKey)).MatchString(key) || found
		}
		return found
	}
	included, excluded := matches("include-pattern") || !filter.has("include-pattern"), matches("exclude-pattern")
	return (filter.kind() == "regex-metadata-filter" || filter.kind() == "no-op-metadata-filter") && included && !excluded
}

// apply adds the login to the request e if that sends the token. It returns the authenticator of e, unless the login replaces it.
func (t *token) apply(e *element, config *object) (authenticator *element) {
	if authenticator = e.child("authenticator"); t == nil {
		return authenticator
	}
	sends := strings.HasSuffix(authenticator.kind(), "-authorization-header") &&
		(authenticator.ref("metadata-key", "") == t.key || authenticator.ref("header-value", "") == "%message{"+t.key+"}")
	if sends {
		authenticator = nil
	}
	e.child("request-header-provider").walk(func(c *element) {
		if c.name == "filter" && passes(c, t.key) {
			if sends = sends || strings.EqualFold(t.key, "Authorization"); !sends {
				c.gap("a token is supported only in the header Authorization")
			}
		}
	})
	config.setIf(sends, "oauth2", t.login)
	t.sent = t.sent || sends
	return authenticator
}

// endToken ends the range of the latest token. If no request has sent it, the workflow needs it for something else.
func endToken(s *scope) {
	if t := s.flow.token; t != nil && !t.sent {
		t.at.gap("a token is supported only as the header Authorization of later requests in the same workflow")
	}
	s.flow.token = nil
}
