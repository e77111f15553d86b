package mail

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/understudy-ha/understudy/internal/certs"
	"github.com/understudy-ha/understudy/internal/connect"
	"github.com/understudy-ha/understudy/plugins/component"
)

// ports are the defaults of a protocol. The scheme for implicit TLS has an s at its end.
type ports struct{ scheme, startTLS, implicit string }

var (
	imapPorts = ports{scheme: "imap", startTLS: "143", implicit: "993"}
	smtpPorts = ports{scheme: "smtp", startTLS: "587", implicit: "465"}
)

type encryption int

const (
	startTLS encryption = iota
	implicitTLS
	unencrypted
)

// server is a mail server with the login for it.
type server struct {
	ports         ports
	host, address string
	encryption    encryption
	trust         *certs.Files
	timeout       time.Duration
	login         *login
}

func readServer(options *component.Config, env component.Env, p ports) *server {
	s := &server{
		ports: p, timeout: options.Duration("timeout"), login: readLogin(options),
		trust: certs.ReadFiles(options.Path("ca-file"), "", "", env.Logger, options.Errorf),
	}
	u, err := url.Parse(options.String("url"))
	if err != nil || u.Hostname() == "" || u.Scheme != p.scheme && u.Scheme != p.scheme+"s" || u.User != nil || strings.Trim(u.Path, "/")+u.RawQuery != "" {
		options.Errorf("url", "want %[1]ss://HOST or %[1]s://HOST, with an optional port, and without a login or a path", p.scheme)
		return s
	}
	port := p.startTLS
	if u.Scheme != p.scheme {
		s.encryption, port = implicitTLS, p.implicit
	}
	s.host, s.address = u.Hostname(), net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port))
	switch {
	case options.Bool("tls"):
	case s.encryption == implicitTLS || options.Has("ca-file"):
		options.Errorf("tls", "false contradicts %ss:// and ca-file", p.scheme)
	case s.login.user != "" && s.host != "localhost" && !net.ParseIP(s.host).IsLoopback():
		options.Errorf("tls", "with false the login would be sent unencrypted; remove this option")
	default:
		s.encryption = unencrypted
	}
	return s
}

func (s *server) dial(ctx context.Context) (*link, error) {
	conn, err := connect.Dialer{Timeout: s.timeout}.DialContext(ctx, "tcp", s.address)
	if err != nil {
		return nil, err
	}
	return &link{Conn: conn}, nil
}

func (s *server) tlsConfig() *tls.Config {
	config := s.trust.Client()
	config.ServerName = s.host
	return config
}

// secure returns the connection on which the server sends its greeting.
func (s *server) secure(ctx context.Context, l *link) (net.Conn, error) {
	if s.encryption != implicitTLS {
		return l, nil
	}
	conn := tls.Client(l, s.tlsConfig())
	return conn, conn.HandshakeContext(ctx)
}

// explain adds the address to an error of a new connection, and the remedy if there is a usual one.
func (s *server) explain(err error) error {
	var remedy string
	switch {
	case err == nil:
		return nil
	case errors.As(err, new(*tls.CertificateVerificationError)):
		remedy = "; check the host in url, or set ca-file for a private authority"
	case errors.As(err, new(tls.RecordHeaderError)):
		remedy = fmt.Sprintf("; this port does not begin with TLS, so try %s://", s.ports.scheme)
	case errors.Is(err, errSilent) && s.encryption != implicitTLS:
		remedy = fmt.Sprintf("; if this port begins with TLS, use %ss://", s.ports.scheme)
	}
	return fmt.Errorf("%s: %w%s", s.address, err, remedy)
}
