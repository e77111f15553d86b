package components

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	adapterfile "github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos"
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpserver"
	"github.com/understudy-ha/understudy/plugins/component"
)

// This file has the HTTP servers that the workflows of an adapter share.

// pathOwner is a path with the place of its http_server.
type pathOwner struct {
	benthos.Path
	component string
}

// pathKey is the same for the paths that compete for the same requests.
type pathKey struct{ address, shape string }

// readHTTP reads the settings of the shared server. A server that a reload leaves unchanged is taken from the previous factory.
func (f *Factory) readHTTP(after *Factory) []error {
	if f.options.HTTP == nil {
		return nil
	}
	source := f.source(f.options.File)
	node, faults := source.Resolve(f.options.HTTP)
	f.secrets.Learn(node)
	options := component.Parse(httpserver.Options, component.FromYAML(node), f.options.Dir)
	settings := httpserver.ReadConfig(options)
	settings.Logger = f.options.Logger
	f.served = adapterfile.Canonical(node) + f.contents(node)
	if after != nil && after.served == f.served {
		f.server = after.server
	} else {
		f.server = httpserver.New(settings, f.mux) // Faulty settings do as well for checking the rest.
	}
	return append(faults, document.Without(optionFaults(source, "http", options.Err(), node.Line), faults)...)
}

// checkPaths records the paths of a component, and reports those that are invalid or conflict with one that was recorded before.
func (f *Factory) checkPaths(spec ports.Spec, node *yaml.Node) (faults []error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.paths == nil {
		f.paths, f.addresses = map[pathKey][]pathOwner{}, map[string]pathOwner{}
	}
	renewed := map[pathKey]bool{}
	for _, path := range benthos.Paths(kinds[spec.Kind].benthos, node) {
		key, owner := pathKey{path.Address, path.Shape()}, pathOwner{path, spec.Path}
		if !renewed[key] { // a component is checked again when it is built
			f.paths[key], renewed[key] = slices.DeleteFunc(f.paths[key], func(o pathOwner) bool { return o.component == spec.Path }), true
		}
		if err := f.conflictLocked(key, owner); err != nil {
			faults = append(faults, f.source(spec.File).Fault(path.Line, "%s http_server: %v", spec.Kind, err))
			continue
		}
		f.paths[key], f.addresses[path.Address] = append(f.paths[key], owner), owner
	}
	return faults
}

func (f *Factory) conflictLocked(key pathKey, wanted pathOwner) error {
	path := wanted.Route.Path
	if err := wanted.Validate(); err != nil {
		return fmt.Errorf("path %q: %w", path, err)
	}
	if other, shared := f.addresses[key.address]; shared && key.address != "" && other.TLS != wanted.TLS {
		return fmt.Errorf("address %s is also that of %s (line %d), with other TLS settings; want the same cert_file, key_file and client_ca_file",
			key.address, other.component, other.Line)
	}
	for _, other := range f.paths[key] {
		if method, shares := other.SharesMethod(wanted.Route); shares {
			return fmt.Errorf("path %s belongs to %s (line %d) already, for %s; want one of its own, other allowed_verbs, or another address",
				path, other.component, other.Line, cmp.Or(method, "every method"))
		}
	}
	return nil
}

// expectPaths registers this file's paths with the HTTP servers.
func (f *Factory) expectPaths() {
	f.mu.Lock()
	defer f.mu.Unlock()
	routes := map[string][]httpserver.Route{}
	for key, owners := range f.paths {
		for _, owner := range owners {
			routes[key.address] = append(routes[key.address], owner.Route)
		}
	}
	f.mux.Expect(routes[""])
	component.Shared(f.process, func() *httpserver.Addresses { return &httpserver.Addresses{} }).Expect(routes)
}

// serve returns a consumer with HTTP paths as one that the servers expect.
func (f *Factory) serve(consumer ports.Consumer, spec ports.Spec, config part) (ports.Consumer, error) {
	paths := benthos.Paths(benthos.KindInput, config.node)
	if len(paths) == 0 && !config.served {
		return consumer, nil
	}
	served := &servedConsumer{Consumer: consumer, factory: f, usesShared: config.served}
	for _, path := range paths {
		if path.Address == "" {
			served.paths = append(served.paths, path.Route)
		}
	}
	return served, errors.Join(f.checkPaths(spec, config.node)...)
}

// servedProducer is an output on the shared server, which listens while it is open.
type servedProducer struct {
	*benthos.Producer
	server *httpserver.Server
	open   atomic.Bool
}

// Open opens the output, then lets the server listen.
func (p *servedProducer) Open(ctx context.Context) error {
	if err := p.Producer.Open(ctx); err != nil {
		return err
	}
	if err := p.server.Acquire(ctx); err != nil {
		return errors.Join(err, p.Producer.Close(ctx))
	}
	p.open.Store(true)
	return nil
}

// Close closes the output first: the server waits for its answers.
func (p *servedProducer) Close(ctx context.Context) error {
	err := p.Producer.Close(ctx)
	if p.open.Swap(false) {
		err = errors.Join(err, p.server.Release(ctx))
	}
	return err
}

// servedConsumer is an input with HTTP paths. The server of the adapter listens while at least one input that uses it is open: a standby
// must not.
type servedConsumer struct {
	ports.Consumer
	factory *Factory
	// usesShared says that it uses the server of the adapter, and paths are its routes there.
	usesShared bool
	paths      []httpserver.Route

	mu   sync.Mutex
	open bool // guarded by mu
}

// Open opens the input, then lets the server listen. The first to do so comes before the others of its file.
func (c *servedConsumer) Open(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.factory.expectPaths()
	if err := c.Consumer.Open(ctx); err != nil {
		if !c.open {
			c.factory.mux.Forget(c.paths) // An input of several may have its own already.
		}
		return err
	}
	if !c.usesShared {
		return nil
	}
	if err := c.factory.server.Acquire(ctx); err != nil {
		err = errors.Join(err, c.Consumer.Close(ctx))
		c.factory.mux.Forget(c.paths)
		return err
	}
	c.open = true
	return nil
}

// Close closes the input first, which turns away the requests that wait for a worker: the server waits for them.
func (c *servedConsumer) Close(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	err := c.Consumer.Close(ctx)
	if c.open {
		c.open = false
		c.factory.mux.Forget(c.paths)
		err = errors.Join(err, c.factory.server.Release(ctx))
	}
	return err
}
