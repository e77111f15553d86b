package components

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	adapterfile "github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos"
	"github.com/understudy-ha/understudy/bootstrap/components/document"
	"github.com/understudy-ha/understudy/bootstrap/components/http/httpserver"
	"github.com/understudy-ha/understudy/plugins/component"
)

// This file has the HTTP server that the workflows of an adapter share.

// pathOwner is the place of an http_server, and the path as it stands there.
type pathOwner struct {
	component string
	line      int
	text      string
}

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

func (f *Factory) checkPaths(spec ports.Spec, node *yaml.Node) []error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.paths == nil {
		f.paths = map[string]pathOwner{}
	}
	var faults []error
	mine := map[string]bool{}
	for _, path := range benthos.Paths(kinds[spec.Kind].benthos, node) {
		if path.Text == "" {
			continue // not served
		}
		if err := path.Fault(); err != nil {
			faults = append(faults, f.source(spec.File).Fault(path.Line, "%s http_server: path %q: %v", spec.Kind, path.Text, err))
			continue
		}
		shape := path.Shape()
		// A component that is built again may have another line, after a reload.
		if owner, taken := f.paths[shape]; taken && (owner.component != spec.Path || mine[shape]) {
			faults = append(faults, f.source(spec.File).Fault(path.Line,
				"%s http_server: path %s belongs to %s (line %d) already; want one of its own, or an address", spec.Kind, path.Text, owner.component, owner.line))
			continue
		}
		f.paths[shape], mine[shape] = pathOwner{spec.Path, path.Line, path.Text}, true
	}
	return faults
}

// expectPaths lets the shared server know the paths of this file.
func (f *Factory) expectPaths() {
	f.mu.Lock()
	defer f.mu.Unlock()
	var paths []string
	for _, owner := range f.paths {
		paths = append(paths, owner.text)
	}
	f.mux.Expect(paths)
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

// servedConsumer is an input on the shared server, which listens while at least one such input is open: a standby must
// not.
type servedConsumer struct {
	ports.Consumer
	factory *Factory
	paths   []string

	mu   sync.Mutex
	open bool // guarded by mu
}

// Unconnected returns why the input has no connection, nil if it has one.
func (c *servedConsumer) Unconnected() error { return ports.MissingConnection(c.Consumer) }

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
