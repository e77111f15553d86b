package management

import (
	"crypto/tls"
	"sync/atomic"
)

// certificate is the endpoint's TLS certificate. Its files are read for each connection, so renewals need no restart. While they are being
// rewritten, the last valid certificate is used.
type certificate struct {
	certFile, keyFile string
	last              atomic.Pointer[tls.Certificate]
}

func (c *certificate) load() error {
	pair, err := tls.LoadX509KeyPair(c.certFile, c.keyFile)
	if err == nil {
		c.last.Store(&pair)
	}
	return err
}

func (c *certificate) config() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS12,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			_ = c.load()
			return c.last.Load(), nil
		},
	}
}
