package cli

import (
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A pod is labelled through the API server, with what Kubernetes gives each container. A server that is busy is asked again, one that
// refuses is not. A master takes the label from the one before it, and from no pod of another StatefulSet.
func TestPodLabel(t *testing.T) {
	var asked []string
	pod := func(name, owner string) string {
		return fmt.Sprintf(`{"metadata": {"name": %q, "ownerReferences": [{"uid": %q}]}}`, name, owner)
	}
	answers := []struct {
		code int
		text string
	}{
		{http.StatusServiceUnavailable, "busy"},
		{http.StatusOK, pod("node-0", "orders")},
		{http.StatusOK, pod("node-0", "orders")},
		{http.StatusOK, `{"items": [` + pod("node-0", "orders") + "," + pod("node-1", "orders") + "," + pod("else-0", "else") + "]}"},
		{http.StatusOK, pod("node-1", "orders")},
		{http.StatusForbidden, `{"message": "pods \"node-0\" is forbidden"}`},
	}
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil || r.Header.Get("Authorization") != "Bearer secret" ||
			r.Method == http.MethodPatch && r.Header.Get("Content-Type") != "application/merge-patch+json" {
			t.Error(err, r.Header)
		}
		answer := answers[len(asked)]
		asked = append(asked, strings.TrimSpace(r.Method+" "+r.URL.RequestURI()+" "+string(body)))
		w.WriteHeader(answer.code)
		_, _ = io.WriteString(w, answer.text)
	}))
	defer server.Close()
	account := t.TempDir()
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	if err := errors.Join(os.WriteFile(filepath.Join(account, "token"), []byte("secret\n"), 0o600), os.WriteFile(filepath.Join(account, "namespace"), []byte("orders"), 0o600),
		os.WriteFile(filepath.Join(account, "ca.crt"), authority, 0o600)); err != nil {
		t.Fatal(err)
	}
	host, port, err := net.SplitHostPort(server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	env := map[string]string{"KUBERNETES_SERVICE_HOST": host, "KUBERNETES_SERVICE_PORT": port, "POD_NAME": "node-0"}
	this, err := Process{Env: func(key string) (string, bool) { value, ok := env[key]; return value, ok }}.thisPod(account)
	if err != nil {
		t.Fatal(err)
	}
	defer this.client.Close()
	if err := errors.Join(this.label(t.Context(), this.name, "master"), this.replaceOthers(t.Context())); err != nil {
		t.Error(err)
	}
	if err := this.label(t.Context(), this.name, "standby"); err == nil || !strings.Contains(err.Error(), `403 Forbidden: pods "node-0" is forbidden`) {
		t.Errorf("a refusal is told as %v", err)
	}
	const pods = "/api/v1/namespaces/orders/pods"
	label := func(name, role string) string {
		return fmt.Sprintf(`PATCH %s/%s {"metadata":{"labels":{"understudy/role":%q}}}`, pods, name, role)
	}
	if want := []string{
		label("node-0", "master"), label("node-0", "master"), "GET " + pods + "/node-0", "GET " + pods + "?labelSelector=understudy%2Frole%3Dmaster",
		label("node-1", "replaced"), label("node-0", "standby"),
	}; !slices.Equal(asked, want) {
		t.Errorf("asked for %q\nwant      %q", asked, want)
	}
}

func TestPodLabelElsewhere(t *testing.T) {
	code, _, errs := runAs(t, "understudy", "pod-label", "master", "3:node-1", "node-1")
	if code != exitUsage || !strings.Contains(errs, "this node is not in a Kubernetes pod") {
		t.Errorf("%d %s", code, errs)
	}
}
