// Package httpserver receives messages over HTTP: the consumer "http", which is also called "http_server". An Endpoint turns requests
// into messages and answers them; a Server listens for one endpoint, or for all that share an address, while at least one of them
// is open, so on the master only.
package httpserver

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/need"
	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/internal/certs"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Config is what a Server is made from.
type Config struct {
	// Name identifies the port for health. It leaves out the host, which may differ between the nodes.
	Name    string
	Address string
	// CertFile and KeyFile are for TLS; both or none.
	CertFile, KeyFile string
	// ClientCAFile has the authorities of which clients need a certificate; "" asks for none.
	ClientCAFile string
	// ReadHeaderTimeout bounds how long a client may take for the head of a request, IdleTimeout how long for the next one.
	ReadHeaderTimeout, IdleTimeout time.Duration
	Logger                         *slog.Logger
	// Requests, which may be nil, records what becomes of the requests.
	Requests *health.Requests
}

const (
	defaultReadHeaderTimeout = 10 * time.Second
	defaultIdleTimeout       = 2 * time.Minute
)

// Options describe the mapping adapter.http.
var Options = []component.Option{
	{Name: "address", Type: component.TypeString, Required: true, Example: "0.0.0.0:8080", Doc: "The host and port to listen on while one of its consumers is open."},
	{Name: "cert-file", Type: component.TypeFile, Doc: "The certificate for TLS 1.2 or later."},
	{Name: "key-file", Type: component.TypeFile, Doc: "The key of the certificate."},
	{Name: "client-ca-file", Type: component.TypeFile, Doc: "Require a client certificate of these authorities."},
	{Name: "read-header-timeout", Type: component.TypeDuration, Default: defaultReadHeaderTimeout.String(), Min: "1ms", Doc: "How long a client may take for the headers of a request."},
	{Name: "idle-timeout", Type: component.TypeDuration, Default: defaultIdleTimeout.String(), Min: "1ms", Doc: "How long a connection may be idle between requests."},
}

// ReadConfig converts the Options, and reports their errors to them.
func ReadConfig(options *component.Config) Config {
	config := Config{
		Name: "adapter.http", Address: options.String("address"),
		CertFile: options.Path("cert-file"), KeyFile: options.Path("key-file"), ClientCAFile: options.Path("client-ca-file"),
		ReadHeaderTimeout: options.Duration("read-header-timeout"), IdleTimeout: options.Duration("idle-timeout"),
	}
	if _, _, err := net.SplitHostPort(config.Address); err != nil && config.Address != "" {
		options.Errorf("address", "%q: want host:port, such as 0.0.0.0:8080", config.Address)
	}
	if (config.CertFile == "") != (config.KeyFile == "") {
		options.Errorf("cert-file", "cert-file and key-file belong together; want both or none")
	}
	if config.CertFile == "" && config.ClientCAFile != "" {
		options.Errorf("client-ca-file", "it needs TLS; want a cert-file and a key-file, too")
	} else if _, err := config.tls(); err != nil && config.KeyFile != "" {
		options.Errorf("cert-file", "%v", err)
	}
	return config
}

// tls reads the files; nil without any.
func (c *Config) tls() (*tls.Config, error) {
	if c.CertFile == "" && c.KeyFile == "" {
		return nil, nil
	}
	var err error
	files := certs.ReadFiles(c.ClientCAFile, c.CertFile, c.KeyFile, c.Logger, func(_, format string, args ...any) { err = fmt.Errorf(format, args...) })
	if err != nil {
		return nil, err
	}
	// net/http adds its protocols only to its own copy, which GetConfigForClient replaces.
	settings := &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: []string{"h2", "http/1.1"}}
	if c.ClientCAFile != "" {
		settings.ClientAuth = tls.RequireAndVerifyClientCert
	}
	settings.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		current := settings.Clone()
		current.ClientCAs, current.Certificates = files.Current()
		return current, nil
	}
	return settings, nil
}

// Server is safe for concurrent use.
type Server struct {
	config  Config
	handler http.Handler
	port    *port
	// listenError is that of the last attempt to listen that has failed. The calls of Acquire that have waited meanwhile share it.
	listenError atomic.Pointer[error]

	mu sync.Mutex
	// users are how many have acquired it; server is set while there are any. Guarded by mu.
	users  int
	server *http.Server
	served chan error
	addr   net.Addr
	silent *silent
	open   *connections
}

// New opens nothing.
func New(config Config, handler http.Handler) *Server {
	p := &port{name: config.Name, requests: cmp.Or(config.Requests, &health.Requests{}), log: config.Logger}
	return &Server{config: config, handler: limited(p.watch(handler)), port: p}
}

// Acquire lets it listen, if it does not yet. A port that is taken is waited for, for a moment, or until ctx ends.
func (s *Server) Acquire(ctx context.Context) error {
	earlier := s.listenError.Load()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.users > 0 {
		s.users++
		return nil
	}
	if latest := s.listenError.Load(); latest != earlier { // otherwise each user would wait for a taken port in its turn
		return *latest
	}
	quiet, open := &silent{connections: map[net.Conn]bool{}}, &connections{port: s.port}
	server := &http.Server{
		Handler: s.handler, ReadHeaderTimeout: s.config.ReadHeaderTimeout, IdleTimeout: s.config.IdleTimeout, ConnContext: open.begin,
		DisableGeneralOptionsHandler: true, // see port.watch
		ConnState: func(connection net.Conn, state http.ConnState) {
			quiet.note(connection, state)
			open.note(connection, state)
		},
	}
	server.ErrorLog = slog.NewLogLogger(s.config.Logger.With("component", "http").Handler(), slog.LevelWarn)
	var err error
	if server.TLSConfig, err = s.config.tls(); err != nil {
		return fmt.Errorf("http: certificate: %w", err)
	}
	listener, err := need.Listen(ctx, s.config.Address)
	if err != nil {
		err = fmt.Errorf("http: address %s: %w; choose a free port, at an address of this machine", s.config.Address, err)
		if ctx.Err() == nil {
			s.listenError.Store(&err)
		}
		return err
	}
	served := make(chan error, 1)
	go func() { // Release waits for it
		if server.TLSConfig != nil {
			served <- server.ServeTLS(listener, "", "")
			return
		}
		served <- server.Serve(listener)
	}()
	s.users, s.server, s.served, s.addr, s.silent, s.open = 1, server, served, listener.Addr(), quiet, open
	return nil
}

// Address is where it listens, nil if it does not.
func (s *Server) Address() net.Addr {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.users == 0 {
		return nil
	}
	return s.addr
}

// Release ends the listening when its last user releases it. Requests under way are finished until ctx ends, the rest is cut off.
func (s *Server) Release(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.users--; s.users > 0 {
		return nil
	}
	s.open.ended.Store(true)
	s.silent.end()
	err := s.server.Shutdown(ctx)
	if err != nil {
		err = errors.Join(fmt.Errorf("http: requests were cut off: %w", err), s.server.Close())
	}
	if ended := <-s.served; !errors.Is(ended, http.ErrServerClosed) {
		err = errors.Join(err, ended)
	}
	s.server, s.served = nil, nil
	return err
}

// silent are the connections that have not yet sent complete request headers. A shutdown would wait seconds for them.
type silent struct {
	mu          sync.Mutex
	connections map[net.Conn]bool // guarded by mu
	ended       bool              // guarded by mu
}

// note is called at each state change of a connection.
func (s *silent) note(connection net.Conn, state http.ConnState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case state != http.StateNew:
		delete(s.connections, connection)
	case s.ended:
		_ = connection.Close()
	default:
		s.connections[connection] = true
	}
}

// end closes the silent connections, and any that are accepted later.
func (s *silent) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = true
	for connection := range s.connections {
		_ = connection.Close()
	}
}
