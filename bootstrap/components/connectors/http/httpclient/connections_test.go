package httpclient

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
)

// The server fails on the first HTTP/2 connection for ever, and works on any other.
func TestFailedConnectionIsNotReused(t *testing.T) {
	for name, fail := range map[string]http.HandlerFunc{
		"silent":      func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
		"unavailable": func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) },
	} {
		var first atomic.Value
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if first.CompareAndSwap(nil, r.RemoteAddr); first.Load() == r.RemoteAddr || r.ProtoMajor != 2 {
				fail(w, r)
			}
		}))
		server.EnableHTTP2 = true
		server.StartTLS()
		made := newTestSender(t, "url: "+server.URL+"\ntimeout: 200ms\nretries: 30\nmax_retry_backoff: 1ms\ntls: {enabled: true, skip_cert_verify: true}")
		if err := made.deliver(t, "m1", "x"); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		made.close()
		server.Close()
	}
}

func TestRenewedTLSFilesAreUsed(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	file := filepath.Join(t.TempDir(), "ca.pem")
	write := func(content []byte) {
		if err := os.WriteFile(file, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(nil)
	made := newTestSender(t, "url: "+server.URL+"\nretries: 0\ntimeout: 1m\ntls: {enabled: true, root_cas_file: '"+file+"'}")
	defer made.close()
	before := made.deliver(t, "m1", "x")
	write(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	if after := made.deliver(t, "m1", "x"); before == nil || after != nil {
		t.Errorf("before the renewal: %v; after it: %v", before, after)
	}
}

func TestTokenAfterForbidden(t *testing.T) {
	var fetched, valid atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/token" {
			w.Header().Set("Content-Type", "application/json")
			_, _ = fmt.Fprintf(w, `{"access_token": "t%d", "token_type": "BearerToken"}`, fetched.Add(1))
		} else if r.Header.Get("Authorization") != fmt.Sprint("Bearer t", valid.Load()) {
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	defer server.Close()
	made := newTestSender(t, "url: "+server.URL+"\nretry_period: 1ms\noauth2: {enabled: true, client_key: k, client_secret: s, token_url: '"+server.URL+"/token'}")
	defer made.close()
	for i, token := range []int32{1, 2, 3, 0} { // two expire, and then no token has the permission
		valid.Store(token)
		if err := made.deliver(t, "m1", "x"); (err == nil) != (token > 0) || int(fetched.Load()) != i+1 {
			t.Errorf("message %d: %d tokens were fetched, and the result is %v", i+1, fetched.Load(), err)
		}
	}
}
