package kubeapi

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func write(t *testing.T, path string, text []byte) {
	t.Helper()
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

func authority(server *httptest.Server) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
}

// inPod returns a client for a server, and the folder of the service account that it uses.
func inPod(t *testing.T, server *httptest.Server) (*Client, string) {
	t.Helper()
	account := t.TempDir()
	write(t, filepath.Join(account, "token"), []byte("first\n"))
	write(t, filepath.Join(account, "namespace"), []byte("orders\n"))
	write(t, filepath.Join(account, "ca.crt"), authority(server))
	host, port, err := net.SplitHostPort(server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	env := map[string]string{"KUBERNETES_SERVICE_HOST": host, "KUBERNETES_SERVICE_PORT": port}
	access, err := InPod(func(key string) string { return env[key] }, account)
	if err != nil || access.Namespace != "orders" {
		t.Fatalf("%+v, %v", access, err)
	}
	c := NewClient(access)
	t.Cleanup(c.Close)
	return c, account
}

// TestRenewedSecrets: the token and the authorities that Kubernetes puts in place of the old ones count from the next request on.
func TestRenewedSecrets(t *testing.T) {
	tokens := map[string]int{}
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		tokens[r.Header.Get("Authorization")]++
		_, _ = io.WriteString(w, "{}")
	}))
	defer server.Close()
	c, account := inPod(t, server)
	ask := func() error { return c.Do(t.Context(), http.MethodGet, "/", nil, new(any)) }
	if err := ask(); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(account, "token"), []byte("second"))
	if err := ask(); err != nil || tokens["Bearer first"] != 1 || tokens["Bearer second"] != 1 {
		t.Errorf("%v, %v", tokens, err)
	}
	write(t, filepath.Join(account, "ca.crt"), []byte("nothing"))
	if err := ask(); err == nil || !strings.Contains(err.Error(), "ca.crt: there is no certificate in it") {
		t.Error(err)
	}
	write(t, filepath.Join(account, "ca.crt"), authority(server))
	if err := ask(); err != nil {
		t.Error(err)
	}
	if err := os.Remove(filepath.Join(account, "token")); err != nil {
		t.Fatal(err)
	}
	if err := ask(); !errors.Is(err, os.ErrNotExist) {
		t.Error(err)
	}
}

// TestRefusal: a busy server is asked again when it says so, and any other refusal is told with the server's reason.
func TestRefusal(t *testing.T) {
	asked := 0
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked++
		switch {
		case r.URL.Path == "/busy" && asked == 1:
			w.Header().Set("Retry-After", "1")
			w.WriteHeader(http.StatusTooManyRequests)
		case r.URL.Path == "/busy":
			_, _ = io.WriteString(w, `{"answer": 1}`)
		default:
			w.WriteHeader(http.StatusForbidden)
			_, _ = io.WriteString(w, `{"kind": "Status", "message": "node cannot patch leases"}`)
		}
	}))
	defer server.Close()
	c, _ := inPod(t, server)
	var answer struct{ Answer int }
	if err := c.Do(t.Context(), http.MethodGet, "/busy", nil, &answer); err != nil || answer.Answer != 1 || asked != 2 {
		t.Errorf("%+v, %v, asked %d times", answer, err, asked)
	}
	asked = 0
	ctx, cancel := context.WithTimeout(t.Context(), 900*time.Millisecond)
	defer cancel()
	if err := c.Do(ctx, http.MethodGet, "/busy", nil, &answer); Refused(err) != http.StatusTooManyRequests && !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("%v when there is no time to ask again", err)
	}
	if err := c.Do(t.Context(), http.MethodGet, "/", nil, &answer); fmt.Sprint(err) != "403 Forbidden: node cannot patch leases" || Refused(err) != http.StatusForbidden {
		t.Error(err)
	}
}

// TestWatch: events come one by one, and the end of a watch is an error that says why.
func TestWatch(t *testing.T) {
	last := ""
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"type": "ADDED", "object": {"a": 1}}`+"\n"+`{"type": "DELETED", "object": {"a": 2}}`+"\n"+last)
	}))
	defer server.Close()
	c, _ := inPod(t, server)
	for _, end := range []struct{ text, want string }{
		{"", "the server has ended the watch"},
		{`{"type": "ERROR", "object": {"code": 410, "message": "too old resource version"}}`, "410 Gone: too old resource version"},
		{`{"type": "ADD`, "unexpected EOF"},
		{`{"type": "ERROR", "object": "what"}`, "cannot unmarshal"},
	} {
		last = end.text
		var seen []string
		err := c.Watch(t.Context(), "/?watch=true", func(e Event) error {
			seen = append(seen, e.Type+string(e.Object))
			return nil
		})
		if !strings.Contains(fmt.Sprint(err), end.want) || fmt.Sprint(seen) != `[ADDED{"a": 1} DELETED{"a": 2}]` {
			t.Errorf("%q: %v, %v", end.text, seen, err)
		}
	}
}

func TestElsewhere(t *testing.T) {
	if _, err := InPod(func(string) string { return "" }, t.TempDir()); err == nil || !strings.Contains(err.Error(), "this node is not in a Kubernetes pod") {
		t.Error(err)
	}
	if _, err := InPod(func(string) string { return "10.0.0.1" }, t.TempDir()); err == nil || !strings.Contains(err.Error(), "service account whose token is mounted") {
		t.Error(err)
	}
}

func TestKubeconfig(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = fmt.Fprintf(w, "%q", r.Header.Get("Authorization"))
	}))
	defer server.Close()
	dir := t.TempDir()
	write(t, filepath.Join(dir, "ca.crt"), authority(server))
	write(t, filepath.Join(dir, "token"), []byte("from a file"))
	path := filepath.Join(dir, "config")
	file := func(cluster, user string) string {
		return fmt.Sprintf(`apiVersion: v1
kind: Config
current-context: here
contexts:
- {name: there, context: {cluster: other, user: other}}
- {name: here, context: {cluster: test, user: me, namespace: orders}}
clusters:
- {name: test, cluster: {server: %q, %s}}
users:
- {name: me, user: {%s}}
`, server.URL, cluster, user)
	}
	const ca = "certificate-authority: ca.crt"
	for text, want := range map[string]string{
		file(ca, "tokenFile: token"):                              "Bearer from a file",
		file(ca, "token: secret"):                                 "Bearer secret",
		file(ca, "exec: {command: aws}"):                          "user me: a login by exec",
		file(ca, "client-certificate-data: '!'"):                  "user me: client-certificate-data",
		file(ca, "client-certificate: no.crt"):                    "no.crt",
		file("insecure-skip-tls-verify: true", ""):                "cluster test: insecure-skip-tls-verify",
		file("certificate-authority: ca.crt, proxy-url: ':'", ""): "proxy-url",
		"current-context: here":                                   "the context here has no cluster",
		"{}":                                                      "current-context is not set",
		"[]":                                                      "want a kubeconfig file",
	} {
		write(t, path, []byte(text))
		var said string
		access, err := FromKubeconfig(path)
		if err == nil {
			c := NewClient(access)
			err = c.Do(t.Context(), http.MethodGet, "/", nil, &said)
			c.Close()
		}
		if err != nil {
			said = err.Error()
		}
		if !strings.Contains(said, want) || err != nil && !strings.Contains(said, dir) {
			t.Errorf("%s\n%s, want %q", text, said, want)
		}
	}

	write(t, path, []byte(file(ca, "token: old")))
	access, err := FromKubeconfig(path)
	if err != nil {
		t.Fatal(err)
	}
	c := NewClient(access)
	defer c.Close()
	for _, text := range []string{file(ca, "token: renewed"), "half written"} {
		write(t, path, []byte(text))
		var said string
		if err := c.Do(t.Context(), http.MethodGet, "/", nil, &said); said != "Bearer renewed" {
			t.Errorf("the server got %q: %v", said, err)
		}
	}
}
