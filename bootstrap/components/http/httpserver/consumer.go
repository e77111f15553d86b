package httpserver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"

	"github.com/gorilla/handlers"
	"github.com/gorilla/mux"
	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/budget"
	"github.com/understudy-ha/understudy/bootstrap/components/message"
)

// errNotOpen is returned by what is used before Open or after Close.
var errNotOpen = errors.New("not open")

// Router has the paths of the shared server.
type Router interface {
	// Handle serves a path until remove is called.
	Handle(path string, handler http.Handler) (remove func())
}

// place is where an endpoint is served.
type place struct {
	endpoint *Endpoint
	// server is the endpoint's own, nil on the shared one, from which remove takes its paths.
	server *Server
	remove []func()
}

// serve lets an endpoint take requests.
func serve(ctx context.Context, e *Endpoint, shared Router) (*place, error) {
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

// Consumer takes requests as messages. It is safe for concurrent use.
type Consumer struct {
	path string
	// config is read once, so that a takeover need not parse it.
	config endpointConfig
	shared Router
	log    *slog.Logger
	memory *budget.Budget

	mu   sync.Mutex
	open *place // guarded by mu; nil when not open
}

var _ ports.Consumer = (*Consumer)(nil)

// NewConsumer takes the options as YAML. Its messages have no ids: see Named.
func NewConsumer(path, options string, shared Router, memory *budget.Budget, log *slog.Logger) (*Consumer, error) {
	config, err := parseOptions(options)
	return &Consumer{path: path, config: config, shared: shared, memory: memory, log: log.With("component", path)}, err
}

func parseOptions(options string) (endpointConfig, error) {
	parsed, err := spec().ParseYAML(options, nil)
	if err != nil {
		return endpointConfig{}, err
	}
	return readEndpoint(parsed)
}

// Open begins to take requests.
func (c *Consumer) Open(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open != nil {
		return fmt.Errorf("%s: already open", c.path)
	}
	opened, err := serve(ctx, newEndpoint(c.config, c.memory, c.log), c.shared)
	if err != nil {
		return fmt.Errorf("%s: %w", c.path, err)
	}
	c.open = opened
	return nil
}

// Receive waits for the next request.
func (c *Consumer) Receive(ctx context.Context) (*ports.Delivery, error) {
	c.mu.Lock()
	open := c.open
	c.mu.Unlock()
	if open == nil {
		return nil, fmt.Errorf("%s: receive: %w", c.path, errNotOpen)
	}
	x, err := open.endpoint.receive(ctx)
	if err != nil {
		return nil, fmt.Errorf("%s: receive: %w", c.path, err)
	}
	return &ports.Delivery{
		Batch:  message.NewBatch(x.messages),
		Memory: x.memory.Move(),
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
		return fmt.Errorf("%s: close: %w", c.path, err)
	}
	return nil
}

// Redelivers is false: the sender of a request may be gone.
func (c *Consumer) Redelivers() bool { return false }

// Route gives a path its meaning: /orders/{id} has a variable, and /all/ takes everything below it.
func Route(router *mux.Router, path string) *mux.Route {
	if strings.HasSuffix(path, "/") {
		return router.PathPrefix(path)
	}
	return router.Path(path)
}

// input is an endpoint as Benthos has inputs, for one inside of a broker or a resource.
type input struct {
	endpoint *Endpoint
	shared   Router

	mu     sync.Mutex
	served *place // guarded by mu
}

// Connect begins to listen, on an address of its own.
func (i *input) Connect(ctx context.Context) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.served != nil {
		return nil
	}
	served, err := serve(ctx, i.endpoint, i.shared)
	if err == nil {
		i.served = served
	}
	return err
}

// ReadBatch waits for the next request.
func (i *input) ReadBatch(ctx context.Context) (service.MessageBatch, service.AckFunc, error) {
	x, err := i.endpoint.receive(ctx)
	if errors.Is(err, errNotOpen) {
		return nil, nil, service.ErrEndOfInput
	}
	if err != nil {
		return nil, nil, err
	}
	x.memory.Release() // the engine reserves what comes out of Benthos
	return x.messages, func(_ context.Context, failure error) error {
		x.settle(failure)
		return nil
	}, nil
}

// Close turns away the waiting senders.
func (i *input) Close(ctx context.Context) error {
	i.mu.Lock()
	served := i.served
	i.served = nil
	i.mu.Unlock()
	if served == nil {
		i.endpoint.end(ctx)
		return nil
	}
	return served.leave(ctx)
}
