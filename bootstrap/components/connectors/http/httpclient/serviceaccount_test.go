package httpclient

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/oauth2/jws" //nolint:staticcheck // package jwt signs with it
)

func TestServiceAccount(t *testing.T) {
	key, err := rsa.GenerateKey(rand.Reader, 1024)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/token" {
			if r.Header.Get("Authorization") != "Bearer read write" {
				w.WriteHeader(http.StatusUnauthorized)
			}
			return
		}
		claims, err := jws.Decode(r.PostFormValue("assertion"))
		if err != nil || jws.Verify(r.PostFormValue("assertion"), &key.PublicKey) != nil || claims.Iss != "new" {
			http.Error(w, `{"error": "invalid_grant", "error_description": "revoked"}`, http.StatusBadRequest)
			return
		}
		fmt.Fprintf(w, `{"access_token": %q, "expires_in": 3600}`, claims.Scope)
	}))
	defer server.Close()
	file := filepath.Join(t.TempDir(), "key.json")
	install := func(account string) {
		private := pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})
		text := fmt.Appendf(nil, "\ufeff"+`{"client_email": %q, "private_key": %q, "token_uri": "%s/token"}`, account, private, server.URL)
		if err := os.WriteFile(file, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	install("old")
	made := newTestSender(t, "url: "+server.URL+"\nretries: 0\noauth2: {enabled: true, scopes: [read, write], service_account_file: '"+file+"'}")
	defer made.close()
	for _, c := range [][2]string{{"old", "invalid_grant revoked"}, {"", "not the key of a service account"}, {"new", "<nil>"}} {
		install(c[0])
		if err := made.deliver(t, "", "x"); !strings.Contains(fmt.Sprint(err), c[1]) {
			t.Errorf("account %q: got %v, want %s", c[0], err, c[1])
		}
	}
}
