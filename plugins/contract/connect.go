package contract

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/go-plugin"
)

// NewClientConfig returns how a host connects to one run of a plugin, and the environment that the plugin needs besides go-plugin's
// variables. The node and the conformance suites all use it. The caller adds how the process is started.
func NewClientConfig(name string) (config *plugin.ClientConfig, environment []string, err error) {
	identity, certificate, err := NewIdentity()
	if err != nil {
		return nil, nil, err
	}
	// go-plugin makes the certificate of the handshake line the only root. That identifies the plugin; a host name would add nothing.
	identity.InsecureSkipVerify = true
	identity.ServerName = "127.0.0.1" // TLS sends no name for an address. gRPC for Python logs an error for a name that its certificate lacks.
	identity.VerifyConnection = func(state tls.ConnectionState) error { return verifyPlugin(state.PeerCertificates, identity.RootCAs) }
	return &plugin.ClientConfig{
		HandshakeConfig:  Handshake(),
		VersionedPlugins: VersionedPlugins(name),
		AllowedProtocols: []plugin.Protocol{plugin.ProtocolGRPC},
		GRPCDialOptions:  DialOptions(),
		TLSConfig:        identity,
		SkipHostEnv:      true,
		Logger:           hclog.NewNullLogger(),
	}, append(inheritedEnvironment(), EnvHostCertificate+"="+certificate), nil
}

// verifyPlugin accepts the certificate that the plugin has announced, whatever its names and dates, and one that it has issued. TLS has
// ensured that the chain is not empty.
func verifyPlugin(chain []*x509.Certificate, announced *x509.CertPool) error {
	if announced == nil { // Verify would use the roots of the system.
		return errors.New("the sixth field of the plugin's handshake line has no certificate")
	}
	presented := x509.NewCertPool()
	presented.AddCert(chain[0])
	if presented.Equal(announced) {
		return nil
	}
	for _, intermediate := range chain[1:] {
		presented.AddCert(intermediate)
	}
	if _, err := chain[0].Verify(x509.VerifyOptions{Roots: announced, Intermediates: presented}); err != nil {
		return fmt.Errorf("the plugin's TLS certificate is not the one in its handshake line: %w", err)
	}
	return nil
}

// NormalizeHandshake returns a plugin's handshake line as go-plugin requires it: without the padding that most base64 encoders add to the
// certificate.
func NormalizeHandshake(line string) string {
	fields := strings.Split(strings.TrimSpace(line), "|")
	if len(fields) > 5 {
		fields[5] = strings.TrimRight(fields[5], "=")
	}
	return strings.Join(fields, "|")
}

// inheritedEnvironment lists the host's environment variables that a plugin gets: the basic system variables, and those of the Go runtime.
// The others may hold secrets.
func inheritedEnvironment() []string {
	var out []string
	for _, entry := range os.Environ() {
		key, _, _ := strings.Cut(entry, "=")
		switch strings.ToUpper(key) {
		case "PATH", "HOME", "USER", "LANG", "TZ", "TMPDIR", "TEMP", "TMP", "SYSTEMROOT", "WINDIR",
			"SSL_CERT_FILE", "SSL_CERT_DIR",
			// The address of the Kubernetes API server is not a secret.
			"KUBERNETES_SERVICE_HOST", "KUBERNETES_SERVICE_PORT",
			"GODEBUG", "GOGC", "GOMAXPROCS", "GOMEMLIMIT", "GOTRACEBACK", "GOCOVERDIR":
			out = append(out, entry)
		}
	}
	return out
}
