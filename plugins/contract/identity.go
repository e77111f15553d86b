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

// NewIdentity makes what go-plugin's AutoMTLS makes on either side: a certificate for one run of one plugin, here also in PEM, and a
// configuration that shows it and trusts no peer yet. The key is one of P-256. For the first of P-521, which is what go-plugin makes, a
// process computes tables for 7 ms.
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

// identify gives a plugin an identity of its own and has it trust the host's alone. A host that has none talks without TLS.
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

// keepOutput gives the process its own standard streams back when the host connects. go-plugin puts pipes in their place once it has
// written the handshake, and passes on what comes there itself: the last words of a process that exits would be lost with it.
func keepOutput(identity *tls.Config) {
	stdout := os.Stdout
	restore := sync.OnceFunc(func() { os.Stdout, os.Stderr = stdout, stderr })
	identity.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		restore()
		return nil, nil //nolint:nilnil // the configuration as it is
	}
}

// tellCertificate puts the certificate into the handshake, where go-plugin names only those that it has made itself.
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
