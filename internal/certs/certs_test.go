package certs

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io/fs"
	"log/slog"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLoadPool(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "ca.pem")
	if _, err := LoadPool(file); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
	if err := os.WriteFile(file, der, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := LoadPool(file); err == nil || !strings.Contains(err.Error(), file) {
		t.Errorf("a file in DER format: %v", err)
	}
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
	if pool, err := LoadPool(file); err != nil || pool.Equal(x509.NewCertPool()) {
		t.Errorf("a PEM file gave no certificates: %v", err)
	}
}

func TestInvalidRenewalIsLoggedOnce(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der, certErr := x509.CreateCertificate(nil, template, template, key.Public(), key)
	private, keyErr := x509.MarshalPKCS8PrivateKey(key)
	valid := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...)
	t.Chdir(t.TempDir())
	if err := errors.Join(certErr, keyErr, os.WriteFile("ca", valid, 0o600), os.WriteFile("own", valid, 0o600)); err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	files := ReadFiles("ca", "own", "own", slog.New(slog.NewTextHandler(&log, nil)), func(_, format string, args ...any) { t.Fatalf(format, args...) })
	for _, name := range []string{"ca", "own"} {
		for i, step := range []struct {
			text     []byte
			warnings int
		}{{valid, 0}, {valid[:40], 1}, {valid[:40], 1}, {valid, 1}, {nil, 2}} {
			if err := os.WriteFile(name, step.text, 0o600); err != nil {
				t.Fatal(err)
			}
			if pool, own := files.Current(); pool == nil || len(own) != 1 || strings.Count(log.String(), "file="+name) != step.warnings {
				t.Errorf("%s, step %d: %d certificates, log:\n%s", name, i, len(own), &log)
			}
		}
	}
}
