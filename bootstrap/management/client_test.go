package management

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	controlv1 "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

func TestClientRefusesAddresses(t *testing.T) {
	for _, address := range []string{"", "node.invalid:9180", "http://node.invalid:9180", "https://user:" + secret + "@node.invalid"} {
		if _, err := NewClient(address, secret, ""); err == nil || strings.Contains(err.Error(), secret) {
			t.Errorf("%q: %v", address, err)
		}
	}
}

func TestClientAtAnotherServer(t *testing.T) {
	for want, handler := range map[string]http.HandlerFunc{
		"307":         http.RedirectHandler("/elsewhere", http.StatusTemporaryRedirect).ServeHTTP,
		"like a node": func(w http.ResponseWriter, _ *http.Request) { writeJSON(w, []byte(`{"ok": true}`)) },
		"no response": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	} {
		if _, err := clientOf(t, handler, "old").Status(t.Context(), false); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestClientWithAnotherNameThanTheCertificate(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	client := &Client{base: strings.Replace(server.URL, "127.0.0.1", "localhost", 1), http: server.Client()}
	if _, err := client.Status(t.Context(), false); err == nil || !strings.Contains(err.Error(), "use a name in --url") {
		t.Errorf("got %v", err)
	}
}

func clientOf(t *testing.T, handler http.Handler, user string) *Client {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	client, err := NewClient(server.URL+PagePath, user+secret, "")
	if err != nil {
		t.Fatal(err)
	}
	return client
}

func TestLargeDeployment(t *testing.T) {
	for _, c := range []struct {
		allowed    bool
		user, want string
	}{
		{false, "administrator", "set management.deploy=true"},
		{true, "operator", "requires the role administrator"},
		{true, "administrator", "Deploy not implemented"}, // it has reached the source
	} {
		options := withRoles(t)
		options.Deploy = c.allowed
		client := clientOf(t, httpHandler(options, unimplemented{}, slog.New(slog.DiscardHandler)), c.user)
		if _, err := client.Deploy(t.Context(), &controlv1.DeployRequest{Release: make([]byte, 4<<20)}); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}
