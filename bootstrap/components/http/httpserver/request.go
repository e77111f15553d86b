package httpserver

import (
	"crypto/tls"
	"iter"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/gorilla/mux"

	"github.com/understudy-ha/understudy/bootstrap/components/credential"
	"github.com/understudy-ha/understudy/bootstrap/components/http/httpbody"
	"github.com/understudy-ha/understudy/plugins/component"
)

const (
	metaPath = "http_server_request_path"
	// metaPart begins the names of the metadata that describes one part of a multipart request.
	metaPart = "http_server_part_"
)

// metadata is what each message of a request gets beside its content.
type metadata struct {
	values map[string]string
	// credentials are the names of the values that are credentials of the sender.
	credentials []string
}

// describe makes metadata of a request: its headers, query, variables of the path and cookies. The later ones win.
func describe(request *http.Request) *metadata {
	m := &metadata{values: map[string]string{"http_server_user_agent": request.UserAgent()}}
	for name, values := range request.Header {
		if len(values) > 0 {
			m.set(name, values[0], credential.Is(name) || hasCredentialInQuery(values[0]))
		}
	}
	seen := map[string]bool{}
	for name, value := range parameters(request.URL.RawQuery) {
		if !seen[name] {
			seen[name] = true
			m.set(name, value, credential.Is(name))
		}
	}
	for name, value := range mux.Vars(request) {
		m.set(name, value, credential.Is(name))
		if credential.Is(name) {
			m.credentials = append(m.credentials, metaPath)
		}
	}
	for _, cookie := range request.Cookies() {
		m.set(cookie.Name, cookie.Value, true)
	}
	return m
}

// describeTransport adds what the server has found out by itself. A sender cannot override it.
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
	if m.values[name] = value; secret {
		m.credentials = append(m.credentials, name)
	}
}

// size is how many bytes the metadata adds to each message.
func (m *metadata) size() (bytes int64) {
	for name, value := range m.values {
		bytes += int64(len(name) + len(value))
	}
	return bytes
}

// message returns a part of the request as a message.
func (m *metadata) message(part httpbody.Part) *component.Message {
	made := component.NewMessage(part.Content)
	for name, value := range m.values {
		made.Metadata[name] = value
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
