package monitor

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestLimitingCertificate(t *testing.T) {
	t.Parallel()
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: []byte("not a certificate")})
	for _, year := range []int{2040, 2030, 9999} {
		template := &x509.Certificate{NotAfter: time.Date(year, time.January, 1, 0, 0, 0, 0, time.UTC)}
		der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
		if err != nil {
			t.Fatal(err)
		}
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	path := filepath.Join(t.TempDir(), "all.pem")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	if c := (CertificateFile{Path: path}).limiting(); c.NotAfter.Year() != 2030 {
		t.Errorf("a chain ends in %d", c.NotAfter.Year())
	}
	if c := (CertificateFile{Path: path, Authorities: true}).limiting(); c.NotAfter.Year() != 9999 || unixNano(c.NotAfter) <= 0 {
		t.Errorf("a list of authorities ends in %d, or at %d", c.NotAfter.Year(), unixNano(c.NotAfter))
	}
	if c := (CertificateFile{Path: filepath.Dir(path)}).limiting(); c != nil {
		t.Error("a folder has a certificate")
	}
}
