package management

import (
	"crypto/tls"
	"fmt"
	"log/slog"

	"github.com/understudy-ha/understudy/internal/certs"
)

// tls returns the endpoint's TLS settings, which follow renewals of the certificate; nil without one.
func (o HTTPOptions) tls(log *slog.Logger) (_ *tls.Config, err error) {
	if o.CertFile == "" {
		return nil, nil
	}
	if o.KeyFile == "" {
		return nil, fmt.Errorf("management.tls.cert: %s needs management.tls.key", o.CertFile)
	}
	files := certs.ReadFiles("", o.CertFile, o.KeyFile, log, func(_, format string, args ...any) {
		err = fmt.Errorf("management.tls.cert: "+format, args...)
	})
	if err != nil {
		return nil, err
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS12,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			_, own := files.Current()
			return &own[0], nil
		},
	}, nil
}
