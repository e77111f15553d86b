package management

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"io"
	"math/big"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestWorkerUsesAReplacedAuthority(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "served") }))
	defer server.Close()
	key, template := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), &x509.Certificate{SerialNumber: big.NewInt(1)}
	earlier, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	write := func(path string, text []byte) {
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	options := UplinkOptions{URLs: []string{server.URL}, TokenFile: filepath.Join(dir, "token"), CAFile: filepath.Join(dir, "ca.pem")}
	write(options.TokenFile, []byte("w1 kX3f9Qw7Lm2Zp8Rt5Vb1Nc6Hd4Js0GaYeU worker\n"))
	write(options.CAFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: earlier}))
	uplink, err := NewUplink("w1", options)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := uplink.Ask(t.Context(), nil); err == nil || !strings.Contains(err.Error(), "certificate") {
		t.Errorf("with another authority: %v", err)
	}
	write(options.CAFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	if response, err := uplink.Ask(t.Context(), nil); err != nil || string(response) != "served" {
		t.Errorf("after the replacement: %q, %v", response, err)
	}
}
