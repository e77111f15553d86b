package peer

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"sync"

	"github.com/understudy-ha/understudy/internal/certs"
)

// Certificates names the PEM files that a node uses for TLS instead of certificates derived from the cluster keys. Set all three or none.
type Certificates struct {
	// Certificate is this node's certificate, followed by any intermediates. Key is its private key.
	Certificate, Key string
	// Authority holds the CA certificates. Any process with a certificate signed by one of them is accepted as a node of this cluster.
	Authority string
}

// Validate reports each missing file by the key of its property.
func (c Certificates) Validate() error {
	if c == (Certificates{}) {
		return nil
	}
	var faults []error
	for _, file := range [...]struct{ key, path string }{
		{"cachesync.tls.cert", c.Certificate}, {"cachesync.tls.key", c.Key}, {"cachesync.tls.ca", c.Authority},
	} {
		if file.path == "" {
			faults = append(faults, fmt.Errorf("%s is not set: cachesync.tls.cert, .key and .ca belong together", file.key))
		}
	}
	return errors.Join(faults...)
}

// Check returns why a node could not use these files. It returns nil if they are usable or none is set.
func (c Certificates) Check() error {
	if c == (Certificates{}) {
		return nil
	}
	_, err := c.load()
	return err
}

// load reads the files and verifies the certificate as the other nodes will.
func (c Certificates) load() (*trust, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	certificate, err := readPEM("cachesync.tls.cert", c.Certificate)
	if err != nil {
		return nil, err
	}
	private, err := readPEM("cachesync.tls.key", c.Key)
	if err != nil {
		return nil, err
	}
	authority, err := readPEM("cachesync.tls.ca", c.Authority)
	if err != nil {
		return nil, err
	}
	t := &trust{}
	if t.certificate, err = tls.X509KeyPair(certificate, private); err != nil {
		return nil, fmt.Errorf("cachesync.tls.cert %s and cachesync.tls.key %s: %w: want a certificate and its private key, both as PEM", c.Certificate, c.Key, err)
	}
	if t.roots, err = certs.ParsePool(c.Authority, authority); err != nil {
		return nil, fmt.Errorf("cachesync.tls.ca: %w", err)
	}
	chain := make([]*x509.Certificate, len(t.certificate.Certificate))
	for i, der := range t.certificate.Certificate {
		if chain[i], err = x509.ParseCertificate(der); err != nil {
			return nil, fmt.Errorf("cachesync.tls.cert: %s: %w", c.Certificate, err)
		}
	}
	if err := t.verify(chain); err != nil {
		return nil, fmt.Errorf("cachesync.tls.cert: %s: the other nodes would turn this one away: %w: want a certificate that is valid now, "+
			"signed by one of cachesync.tls.ca (%s)", c.Certificate, err, c.Authority)
	}
	return t, nil
}

func readPEM(key, path string) ([]byte, error) {
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrPermission) {
		err = fmt.Errorf("%w: the user that the node runs as must be able to read it", err)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", key, err)
	}
	return content, nil
}

// renewed reloads the certificate files on each use, so that they can be rotated without a restart.
type renewed struct {
	files Certificates
	log   *slog.Logger

	mu    sync.Mutex // guards what follows
	last  *trust
	fault string
}

// trust returns the current contents of the files, or the last usable contents: during a rotation the files are not all replaced at once.
func (r *renewed) trust() *trust {
	r.mu.Lock()
	defer r.mu.Unlock()
	now, err := r.files.load()
	if err == nil {
		r.last, r.fault = now, ""
	} else if r.fault != err.Error() {
		r.fault = err.Error()
		r.log.Warn("mirror: the certificates cannot be used, those from before still are", "error", err)
	}
	return r.last
}
