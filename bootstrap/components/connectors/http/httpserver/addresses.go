package httpserver

import (
	"log/slog"
	"net"
	"strings"
	"sync"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/problem"
	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Addresses has the servers of the consumers that name an address. Those that name the same one, with the same TLS settings, share a
// server. The zero value is ready for use, and it is safe for concurrent use.
type Addresses struct {
	mu       sync.Mutex
	servers  map[Config]routedServer // without Logger and Requests in the key; guarded by mu
	expected map[string][]Route      // by address; guarded by mu
}

type routedServer struct {
	server *Server
	mux    *Mux
}

// IsShareable reports whether an address means the same port each time.
func IsShareable(address string) bool { return !strings.HasSuffix(address, ":0") }

// Expect is Mux.Expect for each address.
func (a *Addresses) Expect(routes map[string][]Route) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.expected = routes
	for config, s := range a.servers {
		s.mux.Expect(routes[config.Address])
	}
}

// Server returns the server of the consumers with an address and these files for TLS. env is used if the server is new.
func (a *Addresses) Server(address, certFile, keyFile, clientCAFile string, env component.Env) *Server {
	server, _ := a.server(ownServer(address, certFile, keyFile, clientCAFile), env.Logger, problem.For(env).Requests())
	return server
}

func ownServer(address, certFile, keyFile, clientCAFile string) Config {
	_, number, _ := net.SplitHostPort(address) // listening reports an invalid address
	return Config{
		Name: "port " + number, Address: address, CertFile: certFile, KeyFile: keyFile, ClientCAFile: clientCAFile,
		ReadHeaderTimeout: defaultReadHeaderTimeout, IdleTimeout: defaultIdleTimeout,
	}
}

// server returns the server for a configuration, and its routes. log and requests are used if the server is new.
func (a *Addresses) server(key Config, log *slog.Logger, requests *health.Requests) (*Server, *Mux) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if s, found := a.servers[key]; found {
		return s.server, s.mux
	}
	config, mux := key, &Mux{}
	config.Logger, config.Requests = log, requests
	server := New(config, mux)
	if IsShareable(key.Address) {
		if a.servers == nil {
			a.servers = map[Config]routedServer{}
		}
		mux.Expect(a.expected[key.Address])
		a.servers[key] = routedServer{server, mux}
	}
	return server, mux
}
