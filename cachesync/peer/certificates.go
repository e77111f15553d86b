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

// Certificates are PEM files of a node's own, in place of what the cluster's keys make: all three, or none.
type Certificates struct {
	// Certificate is this node's, with those between it and the authority behind it; Key is its private key.
	Certificate, Key string
	// Authority has the certificates of the authorities that sign those of the nodes. A process with a certificate of theirs is a node of this
	// cluster.
	Authority string
}

// Validate reports which of them is missing, by the key of its property.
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

// Check reports why a node could not work with these files; nil if there are none.
func (c Certificates) Check() error {
	if c == (Certificates{}) {
		return nil
	}
	_, err := c.load()
	return err
}

// load reads them, and sees that the other nodes will take this node for one of theirs.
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

// renewed is the trust of files that are replaced before they expire.
type renewed struct {
	files Certificates
	log   *slog.Logger

	mu    sync.Mutex // guards what follows
	last  *trust
	fault string
}

// trust is what the files say now, or did when they could be used last: they are not replaced all at once.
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
