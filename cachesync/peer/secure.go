package peer

import (
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/big"
	"net"
	"os"
	"syscall"
	"time"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// Key is a secret that the nodes of a cluster share.
type Key = [32]byte

// macSize is the length of the code at the end of an announcement.
const macSize = sha256.Size

// identity is how a node shows that it has the cluster's key, and how it knows others by that. Every key makes a
// certificate authority, the same one on every node; each process has a certificate of its own, which the authority
// of the first key has signed and the one of any key is trusted for. Certificates from elsewhere take the place of those, not
// of the keys for announcements. Without either there is no identity, and each peer is believed.
type identity struct {
	macs []Key
	// trust is what counts for the next connection.
	trust func() *trust
	// lacks says what may be wrong on a peer that is turned away.
	lacks string
}

// trust is how a node proves its identity on a connection, and which proofs of others it accepts.
type trust struct {
	certificate tls.Certificate
	roots       *x509.CertPool
	// at is when certificates are judged; now if it is zero.
	at time.Time
}

// newIdentity returns nil without keys and certificates.
func newIdentity(config Config, log *slog.Logger) (*identity, error) {
	id, err := keyIdentity(config.Keys, config.NodeID)
	if err != nil || config.Certificates == (Certificates{}) {
		return id, err
	}
	if id == nil {
		id = &identity{}
	}
	own := &renewed{files: config.Certificates, log: log}
	if own.last, err = own.files.load(); err != nil {
		return nil, err
	}
	id.trust, id.lacks = own.trust, "has no certificate that cachesync.tls.ca knows"
	return id, nil
}

// keyIdentity returns nil without keys.
func keyIdentity(keys []Key, node string) (*identity, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	t := &trust{roots: x509.NewCertPool(), at: judgedAt}
	id := &identity{trust: func() *trust { return t }, lacks: "has another key (failover.key.file)"}
	for i, key := range keys {
		mac, err := derive(key, "announcement")
		if err != nil {
			return nil, err
		}
		id.macs = append(id.macs, mac)
		authority, signer, err := newAuthority(key)
		if err != nil {
			return nil, err
		}
		t.roots.AddCert(authority)
		if i == 0 {
			if t.certificate, err = newCertificate(authority, signer, node); err != nil {
				return nil, err
			}
		}
	}
	return id, nil
}

// derive gives a key for one purpose only.
func derive(key Key, purpose string) (Key, error) {
	out, err := hkdf.Key(sha256.New, key[:], nil, "understudy mirror "+purpose, len(key))
	if err != nil {
		return Key{}, fmt.Errorf("derive the key for %s: %w", purpose, err)
	}
	return Key(out), nil
}

// Certificates never expire: the keys decide which nodes take part, and the clocks of nodes may be wrong. So they are checked as of a fixed
// time. The years are for other builds, which check them by their clocks.
var (
	notBefore = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	judgedAt  = time.Date(2050, 1, 1, 0, 0, 0, 0, time.UTC)
	notAfter  = time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)
)

// newAuthority makes the certificate authority of a key.
func newAuthority(key Key) (*x509.Certificate, ed25519.PrivateKey, error) {
	seed, err := derive(key, "authority")
	if err != nil {
		return nil, nil, err
	}
	signer := ed25519.NewKeyFromSeed(seed[:])
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "understudy mirror"}, NotBefore: notBefore, NotAfter: notAfter,
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, signer.Public(), signer)
	if err != nil {
		return nil, nil, fmt.Errorf("make the cluster's authority: %w", err)
	}
	authority, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, nil, fmt.Errorf("make the cluster's authority: %w", err)
	}
	return authority, signer, nil
}

// newCertificate makes a certificate that lives as long as this process.
func newCertificate(authority *x509.Certificate, signer ed25519.PrivateKey, node string) (tls.Certificate, error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("make this node's certificate: %w", err)
	}
	serial := make([]byte, 16)
	rand.Read(serial)
	template := &x509.Certificate{
		SerialNumber: new(big.Int).SetBytes(serial), Subject: pkix.Name{CommonName: node}, NotBefore: notBefore, NotAfter: notAfter,
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, authority, private.Public(), signer)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("make this node's certificate: %w", err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private}, nil
}

// config is that of both ends. The other end is known by its certificate alone: addresses change, and mean nothing.
func (id *identity) config() *tls.Config {
	return &tls.Config{
		MinVersion:           tls.VersionTLS13,
		GetCertificate:       func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &id.trust().certificate, nil },
		ClientAuth:           tls.RequireAnyClientCert,
		InsecureSkipVerify:   true, // of the name; VerifyConnection does the rest for both ends
		VerifyConnection:     func(s tls.ConnectionState) error { return id.trust().verify(s.PeerCertificates) },
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &id.trust().certificate, nil },
		// A connection is kept for long; tickets would only spare a handshake.
		SessionTicketsDisabled: true,
		// Small records at first would help a browser.
		DynamicRecordSizingDisabled: true,
		NextProtos:                  []string{"h2"}, // gRPC wants it; lines do not mind
	}
}

// verify judges a certificate, with those between it and the authority behind it.
func (t *trust) verify(chain []*x509.Certificate) error {
	if len(chain) == 0 {
		return errors.New("it shows no certificate")
	}
	between := x509.NewCertPool()
	for _, c := range chain[1:] {
		between.AddCert(c)
	}
	_, err := chain[0].Verify(x509.VerifyOptions{
		Roots: t.roots, Intermediates: between, CurrentTime: t.at,
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
	})
	return err
}

// seal ends an announcement with a code that takes the key to make.
func (id *identity) seal(data []byte) []byte {
	if id == nil || len(id.macs) == 0 {
		return data
	}
	return append(data, mac(id.macs[0], data)...)
}

// open checks the code of an announcement and takes it off.
func (id *identity) open(data []byte) ([]byte, error) {
	if id == nil || len(id.macs) == 0 {
		return data, nil
	}
	if len(data) < macSize {
		return nil, dropf(dropForged, "no announcement of this cluster: it is too short to be authentic")
	}
	body, code := data[:len(data)-macSize], data[len(data)-macSize:]
	for _, key := range id.macs {
		if hmac.Equal(code, mac(key, body)) {
			return body, nil
		}
	}
	return nil, dropf(dropForged, "the announcement was not made with this cluster's key")
}

func mac(key Key, data []byte) []byte {
	h := hmac.New(sha256.New, key[:])
	h.Write(data)
	return h.Sum(nil)
}

// transport is the credentials of the side that dials. failed is called when a handshake fails.
func (id *identity) transport(failed func(error)) credentials.TransportCredentials {
	if id == nil {
		return insecure.NewCredentials()
	}
	return &watchedCredentials{TransportCredentials: credentials.NewTLS(id.config()), identity: id, failed: failed}
}

// watchedCredentials counts the peers that are turned away.
type watchedCredentials struct {
	credentials.TransportCredentials
	identity *identity
	failed   func(error)
}

func (w *watchedCredentials) ClientHandshake(ctx context.Context, authority string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	secured, info, err := w.TransportCredentials.ClientHandshake(ctx, authority, conn)
	if err != nil && ctx.Err() == nil && !cutOff(err) {
		w.failed(w.identity.strangerError(conn, err))
	}
	return secured, info, err
}

// cutOff reports whether a handshake has failed because the connection ended or stalled, which says nothing about the peer's identity:
// a process that is killed, or a network that fails.
func cutOff(err error) bool {
	for _, end := range []error{io.EOF, io.ErrUnexpectedEOF, net.ErrClosed, syscall.ECONNRESET, syscall.ECONNABORTED, syscall.EPIPE, syscall.ETIMEDOUT, os.ErrDeadlineExceeded} {
		if errors.Is(err, end) {
			return true
		}
	}
	return false
}

// strangerError is why the other end of a connection is not believed.
func (id *identity) strangerError(conn net.Conn, err error) error {
	return fmt.Errorf("%v is no node of this cluster, or %s: %w", conn.RemoteAddr(), id.lacks, err)
}

func (w *watchedCredentials) Clone() credentials.TransportCredentials {
	return &watchedCredentials{TransportCredentials: w.TransportCredentials.Clone(), identity: w.identity, failed: w.failed}
}
