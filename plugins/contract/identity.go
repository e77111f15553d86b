package contract

import (
	"bufio"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"math/big"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-plugin"

	"github.com/understudy-ha/understudy/internal/certs"
)

// EnvHostCertificate passes to a plugin the certificate that the host will show, in PEM. The name is go-plugin's.
const EnvHostCertificate = "PLUGIN_CLIENT_CERT"

// NewIdentity creates what go-plugin's AutoMTLS would: a certificate for one run of a plugin, also as PEM, and a TLS configuration that
// presents it and trusts no peer yet. The key uses P-256: gRPC libraries on BoringSSL, such as Python's, refuse go-plugin's P-521.
func NewIdentity() (config *tls.Config, certificate string, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, "", fmt.Errorf("make a key for the connection: %w", err)
	}
	const host = "localhost"
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: host, Organization: []string{"Understudy"}}, DNSNames: []string{host},
		KeyUsage:    x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
		IsCA:        true, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(30, 0, 0),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, "", fmt.Errorf("make a certificate for the connection: %w", err)
	}
	return &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
		ClientAuth:   tls.RequireAndVerifyClientCert, MinVersion: tls.VersionTLS12, ServerName: host,
	}, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), nil
}

// identify creates the plugin's certificate, and trusts only the host's. If the host has no certificate, TLS is not used.
func identify(config *plugin.ServeConfig) error {
	host := os.Getenv(EnvHostCertificate)
	if host == "" {
		return nil
	}
	trusted, err := certs.ParsePool(EnvHostCertificate, []byte(host))
	if err != nil {
		return err
	}
	identity, _, err := NewIdentity()
	if err != nil {
		return err
	}
	identity.ClientCAs, identity.RootCAs = trusted, trusted
	keepOutput(identity)
	config.TLSProvider = func() (*tls.Config, error) { return identity, nil }
	return tellCertificate(identity.Certificates[0].Certificate[0])
}

// keepOutput restores the process's standard streams when the host connects. After the handshake go-plugin replaces them with pipes that it
// forwards itself, which would lose the last output of an exiting process.
func keepOutput(identity *tls.Config) {
	stdout := os.Stdout
	restore := sync.OnceFunc(func() { os.Stdout, os.Stderr = stdout, stderr })
	identity.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		restore()
		return nil, nil // the configuration as it is
	}
}

// tellCertificate adds the certificate to the handshake line. go-plugin adds only certificates that it has generated itself.
func tellCertificate(der []byte) error {
	reader, writer, err := os.Pipe()
	if err != nil {
		return fmt.Errorf("a pipe for the handshake: %w", err)
	}
	stdout := os.Stdout
	os.Stdout = writer // until go-plugin has written the handshake: then it puts a pipe of its own there
	go func() {
		line, _ := bufio.NewReader(reader).ReadString('\n')
		fields := strings.Split(strings.TrimSpace(line), "|")
		if len(fields) > 5 {
			fields[5] = base64.RawStdEncoding.EncodeToString(der)
		}
		fmt.Fprintln(stdout, strings.Join(fields, "|"))
		_, _ = reader.Close(), writer.Close()
	}()
	return nil
}
