package httpserver

import (
	"crypto/tls"
	"fmt"
	"iter"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/gorilla/mux"

	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpbody"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpmeta"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/credential"
	"github.com/understudy-ha/understudy/plugins/component"
)

const (
	metaPath = "http_server_request_path"
	// metaPart begins the names of the metadata that describes one part of a multipart request.
	metaPart = "http_server_part_"
	// metaEscaped precedes a name that the engine would overwrite, as in ?term=shoes.
	metaEscaped = "http_escaped_"
)

// metadata is what each message of a request gets beside its content.
type metadata struct {
	values map[string]string
	// lists has all values of the parameters that are repeated. values has the first.
	lists map[string][]any
	// credentials are the names of the values that are credentials of the sender.
	credentials []string
	trace       component.TraceContext
}

// selection is what becomes metadata of a request, and under which names.
type selection struct {
	headers, parameters, cookies, raw bool
	preferHeaders, allValues          bool
	headerNames                       httpmeta.Names
	parameterPrefix                   string
}

func selectionOption() component.Option {
	flag := func(name, standard, doc string) component.Option {
		return component.Option{Name: name, Type: component.TypeBool, Default: standard, Doc: doc}
	}
	return component.Option{Name: "metadata", Type: component.TypeObject, Doc: "What becomes [metadata](#metadata-of-a-request).", Options: []component.Option{
		flag("headers", "true", "The headers, under their canonical names."),
		{Name: "header_prefix", Type: component.TypeString, Doc: "A prefix for the names of headers."},
		{Name: "header_spellings", Type: component.TypeStrings, Doc: "Names of headers to use in place of the canonical ones."},
		flag("parameters", "true", "The parameters of the query."),
		{Name: "parameter_prefix", Type: component.TypeString, Doc: "A prefix for the names of parameters."},
		flag("prefer_headers", "false", "A header wins over a parameter with the same name."),
		flag("cookies", "true", "The cookies."),
		flag("raw", "false", "The path, the query, the URL and the Content-Type as they were sent."),
	}}
}

func readSelection(options *component.Config) selection {
	return selection{
		headers: options.Bool("headers"), parameters: options.Bool("parameters"), cookies: options.Bool("cookies"), raw: options.Bool("raw"),
		headerNames:     httpmeta.NewNames(options.String("header_prefix"), options.Strings("header_spellings")),
		preferHeaders:   options.Bool("prefer_headers"),
		parameterPrefix: options.String("parameter_prefix"),
	}
}

// describe makes metadata of a request: its headers, query, variables of the path and cookies. The later ones win, except that with
// allValues only a variable of the path replaces another value.
func (s *selection) describe(request *http.Request) *metadata {
	m := &metadata{values: map[string]string{"http_server_user_agent": request.UserAgent()}}
	if parents := request.Header.Values(component.HeaderTraceParent); len(parents) == 1 {
		m.trace = component.TraceContext{Parent: parents[0], State: strings.Join(request.Header.Values(component.HeaderTraceState), ",")}
	}
	for name, values := range request.Header {
		if !s.headers || len(values) == 0 {
			continue
		}
		value, secret := values[0], credential.Is(name) || slices.ContainsFunc(values, hasCredentialInQuery)
		if s.allValues && !secret && name != "Idempotency-Key" {
			value = strings.Join(values, ", ") // RFC 9110, 5.3
		}
		for _, key := range s.headerNames.Of(name) {
			m.set(senderName(key), value, secret)
		}
	}
	if s.parameters {
		s.describeQuery(m, request.URL.RawQuery)
	}
	for name, value := range mux.Vars(request) {
		if name != restVariable {
			m.set(name, value, credential.Is(name))
		}
		if credential.Is(name) {
			m.credentials = append(m.credentials, metaPath)
		}
	}
	for _, cookie := range request.Cookies() {
		if _, taken := m.values[cookie.Name]; s.cookies && (!taken || !s.allValues) {
			m.set(senderName(cookie.Name), cookie.Value, true)
		}
	}
	return m
}

func (s *selection) describeQuery(m *metadata, query string) {
	byName := map[string][]string{}
	for name, value := range parameters(query) {
		byName[name] = append(byName[name], value)
	}
	m.lists = map[string][]any{}
	for name, values := range byName {
		key, secret := senderName(s.parameterPrefix+name), credential.Is(name)
		if _, taken := m.values[key]; taken && (s.preferHeaders || s.allValues) {
			continue
		}
		if m.set(key, values[0], secret); s.allValues && !secret && len(values) > 1 {
			for _, value := range values {
				m.lists[key] = append(m.lists[key], value)
			}
		}
	}
}

// senderName returns the metadata name for a name that the sender has chosen, so that it cannot pass for what the node has determined.
func senderName(name string) string {
	if strings.HasPrefix(name, "http_server_") || strings.HasPrefix(name, "understudy-") || name == "error-step" || name == "first-attempt" {
		return metaEscaped + name
	}
	return name
}

// describeRaw adds the request's target and its Content-Type as they were sent. A sender cannot override them.
func (m *metadata) describeRaw(request *http.Request) {
	path, query, _ := strings.Cut(request.RequestURI, "?")
	if !strings.HasPrefix(path, "/") { // a proxy sends the whole URL
		path = request.URL.EscapedPath()
	}
	scheme := "http://"
	if request.TLS != nil {
		scheme = "https://"
	}
	set := func(name, value string, secret bool) {
		if delete(m.values, name); value != "" {
			m.set(name, value, secret)
		}
	}
	secretPath := slices.Contains(m.credentials, metaPath)
	set("http_server_raw_path", path, secretPath)
	set("http_server_url", scheme+request.Host+path, secretPath)
	set("http_server_raw_query", query, hasCredentialInQuery("?"+query))
	set("http_server_content_type", request.Header.Get("Content-Type"), false)
}

// describeTransport adds the metadata that the server determines itself. A sender cannot override it.
func (m *metadata) describeTransport(request *http.Request) {
	m.values[metaPath], m.values["http_server_verb"] = request.URL.Path, request.Method
	if host, _, err := net.SplitHostPort(request.RemoteAddr); err == nil {
		m.values["http_server_remote_ip"] = host
	}
	state := request.TLS
	if state == nil {
		return
	}
	m.values["http_server_tls_version"] = strings.Replace(tls.VersionName(state.Version), "TLS ", "TLSv", 1)
	m.values["http_server_tls_cipher_suite"] = tls.CipherSuiteName(state.CipherSuite)
	if len(state.VerifiedChains) > 0 && len(state.VerifiedChains[0]) > 0 {
		m.values["http_server_tls_subject"] = state.VerifiedChains[0][0].Subject.String()
	}
}

func (m *metadata) set(name, value string, secret bool) {
	if name == component.MetaMessageID || name == component.MetaTerm || name == component.MetaPossibleDuplicate {
		m.set(metaEscaped+name, value, secret)
	}
	delete(m.lists, name)
	if m.values[name] = value; secret {
		m.credentials = append(m.credentials, name)
	}
}

// size is how many bytes the metadata adds to each message.
func (m *metadata) size() (bytes int64) {
	for name, value := range m.values {
		bytes += int64(len(name) + len(value))
	}
	for _, list := range m.lists {
		bytes += int64(len(fmt.Sprint(list)))
	}
	return bytes
}

// message returns a part of the request as a message.
func (m *metadata) message(part httpbody.Part) *component.Message {
	made := component.NewMessage(part.Content)
	made.Trace = m.trace
	for name, value := range m.values {
		made.Metadata[name] = value
	}
	for name, list := range m.lists {
		made.Metadata[name] = slices.Clone(list)
	}
	for name, values := range part.Header {
		if !credential.Is(name) {
			made.Metadata[metaPart+strings.ReplaceAll(strings.ToLower(name), "-", "_")] = values[0]
		}
	}
	if part.Header != nil {
		for key, value := range map[string]string{metaPart + "name": part.Name(), metaPart + "filename": part.FileName()} {
			if delete(made.Metadata, key); value != "" {
				made.Metadata[key] = value
			}
		}
	}
	credential.Mark(made, m.credentials)
	return made
}

// parameters returns the parameters of a query in their order. Unlike url.ParseQuery it keeps those with a semicolon or a stray percent
// sign, which clients send unescaped.
func parameters(query string) iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		for pair := range strings.SplitSeq(query, "&") {
			if name, value, _ := strings.Cut(pair, "="); pair != "" && !yield(unescape(name), unescape(value)) {
				return
			}
		}
	}
}

// unescape decodes a part of a query. A percent sign that begins no escape sequence stands for itself.
func unescape(text string) string {
	pieces := strings.Split(text, "%")
	for i := 1; i < len(pieces); i++ {
		if _, err := url.QueryUnescape("%" + pieces[i]); err != nil {
			pieces[i] = "25" + pieces[i]
		}
	}
	decoded, _ := url.QueryUnescape(strings.Join(pieces, "%")) // all sequences are valid now
	return decoded
}

// hasCredentialInQuery reports whether a header repeats a URL with a token, as Referer and the headers of proxies do.
func hasCredentialInQuery(value string) bool {
	_, query, _ := strings.Cut(value, "?")
	for name := range parameters(query) {
		if credential.Is(name) {
			return true
		}
	}
	return false
}
