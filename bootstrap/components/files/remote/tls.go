package remote

import (
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/internal/certs"
	"github.com/understudy-ha/understudy/plugins/component"
)

// TLSOptions are the options that [ReadTLS] reads.
func TLSOptions() []component.Option {
	return []component.Option{
		{Name: "ca-file", Type: component.TypeFile, Doc: "Certificate authorities in place of the system's, or the server's self-signed certificate."},
		{Name: "fingerprint", Type: component.TypeStrings, Doc: "Accept only a [certificate](partners.md#certificates) with one of these SHA-256 fingerprints, whatever its names, dates and issuer."},
		{Name: "cert-file", Type: component.TypeFile, Doc: "The client certificate."},
		{Name: "key-file", Type: component.TypeFile, Doc: "The key of the client certificate."},
	}
}

// ReadTLS reads the files of [TLSOptions]. It returns nil if the connection is not encrypted.
func ReadTLS(options *component.Config, host string, encrypted bool, log *slog.Logger) *tls.Config {
	if !encrypted {
		for _, option := range TLSOptions() {
			if options.Has(option.Name) {
				options.Errorf(option.Name, "has no effect without TLS")
			}
		}
		return nil
	}
	ca, cert, key := options.Path("ca-file"), options.Path("cert-file"), options.Path("key-file")
	if (cert == "") != (key == "") {
		options.Errorf("cert-file", "set both cert-file and key-file, or neither")
	}
	files := certs.ReadFiles(ca, cert, key, log, options.Errorf)
	config := &tls.Config{MinVersion: tls.VersionTLS12, GetClientCertificate: files.ClientCertificate}
	if pins := readPins(options); pins != nil || ca != "" {
		config.InsecureSkipVerify, config.VerifyConnection = true, func(state tls.ConnectionState) error {
			roots, _ := files.Current()
			return trust{host, roots, pins}.verify(state)
		}
	}
	return config
}

func readPins(options *component.Config) (pins [][sha256.Size]byte) {
	for _, text := range options.Strings("fingerprint") {
		pin, err := hex.DecodeString(strings.ReplaceAll(strings.TrimPrefix(strings.ToLower(text), "sha256"), ":", ""))
		if err != nil || len(pin) != sha256.Size {
			options.Errorf("fingerprint", "%q: want 64 hexadecimal digits, as openssl x509 -noout -fingerprint -sha256 prints them", text)
			continue
		}
		pins = append(pins, [sha256.Size]byte(pin))
	}
	if pins != nil && options.Has("ca-file") {
		options.Errorf("fingerprint", "replaces ca-file; remove one of the two")
	}
	return pins
}

// trust replaces the standard verification for a server with pinned certificates, or with authorities that the user has chosen.
type trust struct {
	host  string
	roots *x509.CertPool
	pins  [][sha256.Size]byte
}

func (t trust) verify(state tls.ConnectionState) (err error) {
	leaf := state.PeerCertificates[0] // a client always has one
	if t.pins == nil {
		options := x509.VerifyOptions{DNSName: cmp.Or(state.ServerName, t.host), Roots: t.roots, Intermediates: x509.NewCertPool()}
		for _, certificate := range state.PeerCertificates[1:] {
			options.Intermediates.AddCert(certificate)
		}
		// Like OpenSSL, take the common name of a certificate that has no other name.
		if len(leaf.DNSNames)+len(leaf.IPAddresses) == 0 && strings.EqualFold(leaf.Subject.CommonName, options.DNSName) {
			options.DNSName = ""
		}
		_, err = leaf.Verify(options)
	} else if !slices.Contains(t.pins, sha256.Sum256(leaf.Raw)) {
		err = errors.New("the certificate has changed, or another server is answering")
	}
	if err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err}
	}
	return nil
}

// ExplainTLS adds advice to the error for a certificate that is not trusted.
func ExplainTLS(err error) error {
	refused, is := errors.AsType[*tls.CertificateVerificationError](err)
	if !is || len(refused.UnverifiedCertificates) == 0 {
		return err
	}
	if _, is := errors.AsType[x509.UnknownAuthorityError](err); is {
		err = fmt.Errorf("%w; set ca-file to the certificate of the server or of its authority", err)
	}
	sum := sha256.Sum256(refused.UnverifiedCertificates[0].Raw)
	return fmt.Errorf("%w; to trust just this certificate, have the server's operator confirm it, and set fingerprint: %s", err, strings.ReplaceAll(fmt.Sprintf("% X", sum), " ", ":"))
}
