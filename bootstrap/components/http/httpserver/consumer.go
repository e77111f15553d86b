package httpserver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/gorilla/handlers"
	"github.com/gorilla/mux"

	"github.com/understudy-ha/understudy/plugins/component"
)

// ErrNotOpen is returned by a consumer that is used before Open or after Close.
var ErrNotOpen = errors.New("not open")

// place is where an endpoint is served.
type place struct {
	endpoint *Endpoint
	// server is the endpoint's own, nil on the shared one, from which remove takes its paths.
	server *Server
	remove []func()
}

// serve lets an endpoint take requests.
func serve(ctx context.Context, e *Endpoint, shared *Mux) (*place, error) {
	p := &place{endpoint: e}
	paths := map[string]http.HandlerFunc{}
	if e.wsPath != "" {
		paths[e.wsPath] = e.serveSocket
	}
	if e.path != "" {
		paths[e.path] = e.ServeHTTP
	}
	if e.address == "" {
		for path, handler := range paths {
			p.remove = append(p.remove, shared.Handle(path, handler))
		}
		return p, nil
	}
	router := mux.NewRouter()
	for _, path := range []string{e.path, e.wsPath} { // a path that ends in a slash takes everything below it, so the socket's is last
		if path != "" {
			Route(router, path).Handler(paths[path])
		}
	}
	var handler http.Handler = router
	if len(e.corsOrigins) > 0 {
		handler = handlers.CORS(handlers.AllowedOrigins(e.corsOrigins),
			handlers.AllowedMethods([]string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"}))(router)
	}
	p.server = New(Config{
		Address: e.address, CertFile: e.certFile, KeyFile: e.keyFile, ClientCAFile: e.clientCA,
		ReadHeaderTimeout: defaultReadHeaderTimeout, IdleTimeout: defaultIdleTimeout, Logger: e.log,
	}, handler)
	return p, p.server.Acquire(ctx)
}

// leave turns away the waiting senders, and ends the serving.
func (p *place) leave(ctx context.Context) error {
	p.endpoint.end(ctx)
	for _, remove := range p.remove {
		remove()
	}
	if p.server == nil {
		return nil
	}
	return p.server.Release(ctx)
}

// Definition returns the consumer. decompress is the default of that option.
func Definition(decompress bool) component.Definition {
	return component.DefineConsumer(component.Spec{
		Name: "http", Summary: "Receives HTTP requests as messages, and answers each when its message is settled.",
		Options: consumerOptions(decompress), RendersTemplates: true,
		Capabilities: component.Capabilities{SenderWaits: true, SharesWork: true},
	}, func(options *component.Config, env component.Env) (*Consumer, error) {
		c := &Consumer{config: readEndpoint(options), shared: component.Shared(env.Process, func() *Mux { return &Mux{} }), log: env.Logger}
		if env.Path != "" {
			c.log = c.log.With("component", env.Path)
		}
		return c, nil
	})
}

// Consumer takes requests as messages. Without an address it serves its paths on the Mux in Env.Process. It is safe for concurrent use.
type Consumer struct {
	config endpointConfig
	shared *Mux
	log    *slog.Logger

	mu   sync.Mutex
	open *place // guarded by mu; nil when not open
}

// LimitRate makes each request call access, which returns how long its sender has to wait. It is called before Open.
func (c *Consumer) LimitRate(access func(context.Context) (time.Duration, error)) {
	c.config.access = access
}

// Open begins to take requests.
func (c *Consumer) Open(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open != nil {
		return errors.New("already open")
	}
	opened, err := serve(ctx, newEndpoint(c.config, component.HostFrom(ctx), c.log), c.shared)
	if err != nil {
		return err
	}
	c.open = opened
	return nil
}

// Receive waits for the next request.
func (c *Consumer) Receive(ctx context.Context) (*component.Delivery, error) {
	c.mu.Lock()
	open := c.open
	c.mu.Unlock()
	if open == nil {
		return nil, fmt.Errorf("receive: %w", ErrNotOpen)
	}
	x, err := open.endpoint.receive(ctx)
	if err != nil {
		return nil, fmt.Errorf("receive: %w", err)
	}
	return &component.Delivery{
		ID: x.identity.key, Digest: x.identity.digest, Parts: x.messages, Reservation: x.memory, Reply: x.reply,
		Settle: func(_ context.Context, failure error) error {
			x.settle(failure)
			return nil
		},
	}, nil
}

// Close turns away the requests that no worker has, and those that have not arrived whole.
func (c *Consumer) Close(ctx context.Context) error {
	c.mu.Lock()
	open := c.open
	c.open = nil
	c.mu.Unlock()
	if open == nil {
		return nil
	}
	if err := open.leave(ctx); err != nil {
		return fmt.Errorf("close: %w", err)
	}
	return nil
}

// Route gives a path its meaning: /orders/{id} has a variable, and /all/ takes everything below it.
func Route(router *mux.Router, path string) *mux.Route {
	if strings.HasSuffix(path, "/") {
		return router.PathPrefix(path)
	}
	return router.Path(path)
}
