package certs

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"os"
	"sync"
)

// Files are the PEM files of one side of a TLS connection. They are read for each use, so that a renewal needs no reload. While a file is
// missing or invalid, its last valid content is used, which is logged once. It is safe for concurrent use.
type Files struct {
	caFile, certFile, keyFile string
	log                       *slog.Logger

	mu          sync.Mutex // guards the rest
	authorities *x509.CertPool
	certificate *tls.Certificate
	// These are the texts that have been parsed.
	caText, certText, keyText []byte
	// These are set while the files are unusable.
	caFailing, certFailing bool
}

// ReadFiles reads the files whose names are not empty, and reports errors for the options ca-file and cert-file.
func ReadFiles(caFile, certFile, keyFile string, log *slog.Logger, errorf func(option, format string, args ...any)) *Files {
	f := &Files{caFile: caFile, certFile: certFile, keyFile: keyFile, log: log}
	if err := f.readAuthorities(); err != nil {
		errorf("ca-file", "%v", err)
	}
	if err := f.readCertificate(); err != nil {
		errorf("cert-file", "%v", err)
	}
	return f
}

// Current returns the authorities and this side's certificate. Each is nil without its files.
func (f *Files) Current() (authorities *x509.CertPool, own []tls.Certificate) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.warnOnce(&f.caFailing, f.caFile, f.readAuthorities())
	f.warnOnce(&f.certFailing, f.certFile, f.readCertificate())
	if f.certificate != nil {
		own = []tls.Certificate{*f.certificate}
	}
	return f.authorities, own
}

func (f *Files) warnOnce(failing *bool, file string, err error) {
	if err != nil && !*failing {
		f.log.Warn("a certificate or its key cannot be read, so the last valid one stays in use; correct the files before the next restart",
			"file", file, "error", err)
	}
	*failing = err != nil
}

// Client returns the settings for one connection to a server.
func (f *Files) Client() *tls.Config {
	authorities, own := f.Current()
	return &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: authorities, Certificates: own}
}

// ClientCertificate is tls.Config.GetClientCertificate, for a library that uses one configuration for all connections.
func (f *Files) ClientCertificate(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
	if _, own := f.Current(); own != nil && request.SupportsCertificate(&own[0]) == nil {
		return &own[0], nil
	}
	return &tls.Certificate{}, nil
}

func (f *Files) readAuthorities() error {
	if f.caFile == "" {
		return nil
	}
	text, err := os.ReadFile(f.caFile)
	if err != nil || f.authorities != nil && bytes.Equal(text, f.caText) {
		return err
	}
	pool, err := ParsePool(f.caFile, text)
	if err == nil {
		f.authorities, f.caText = pool, text
	}
	return err
}

func (f *Files) readCertificate() error {
	if f.certFile == "" || f.keyFile == "" {
		return nil
	}
	cert, certErr := os.ReadFile(f.certFile)
	key, keyErr := os.ReadFile(f.keyFile)
	if err := cmp.Or(certErr, keyErr); err != nil || f.certificate != nil && bytes.Equal(cert, f.certText) && bytes.Equal(key, f.keyText) {
		return err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err == nil {
		f.certificate, f.certText, f.keyText = &pair, cert, key
	}
	return err
}
