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
	"github.com/understudy-ha/understudy/bootstrap/components/config/steptree"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpserver"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/problem"
	"github.com/understudy-ha/understudy/plugins/component"
)

// servers has the HTTP servers that the workflows of an adapter file share, and their paths. It is safe for concurrent use.
type servers struct {
	// shared is the server of adapter.http, or nil, and settings the fingerprint of its configuration.
	shared   *httpserver.Server
	settings string
	// former has the server of an earlier file if this one has none. Workflows that keep their build may still use it.
	former *servers
	// mux has the paths of all workflows. Like process, it is shared with earlier and later files.
	mux     *httpserver.Mux
	process *component.Scope

	mu sync.Mutex
	// paths are those of the HTTP components that were checked or made, and addresses has one of them for each address; guarded by mu.
	paths     map[pathKey][]pathOwner
	addresses map[string]pathOwner
	// expected is set while the servers have been given all of paths. It is guarded by mu.
	expected bool
}

// pathOwner is a path with the place of its http_server.
type pathOwner struct {
	benthos.Path
	component string
}

// pathKey is the same for the paths that compete for the same requests.
type pathKey struct{ address, shape string }

// readHTTP reads the settings of the shared server, which may be nil. A server that a reload leaves unchanged is taken from before.
func (a *analyzer) readHTTP(file string, written *yaml.Node, before *servers) []error {
	before = cmp.Or(before.former, before)
	if written == nil {
		a.servers.former = before
		return nil
	}
	source := a.source(file)
	node, faults := source.Resolve(written)
	a.secrets.Learn(node)
	options := component.Parse(httpserver.Options, component.FromYAML(node), a.common.Dir)
	settings := httpserver.ReadConfig(options)
	settings.Logger, settings.Requests = a.common.Logger, problem.For(a.common).Requests()
	a.servers.settings, a.servers.shared = adapterfile.Canonical(node)+a.files.contents(node), before.shared
	if before.settings != a.servers.settings {
		a.servers.shared = httpserver.New(settings, a.servers.mux) // Faulty settings do as well for checking the rest.
	}
	return append(faults, document.Without(optionFaults(source, "http", options.Err(), node.Line), faults)...)
}

// checkPaths records the paths of a component, and reports those that are invalid or conflict with one that was recorded before.
func (h *servers) checkPaths(s *steptree.Step) (faults []error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.paths == nil {
		h.paths, h.addresses = map[pathKey][]pathOwner{}, map[string]pathOwner{}
	}
	renewed := map[pathKey]bool{}
	for _, path := range benthos.Paths(kinds[s.Kind].benthos, s.Node) {
		h.expected = false
		key, owner := pathKey{path.Address, path.Shape()}, pathOwner{path, s.Path}
		if !renewed[key] { // a component is checked again when it is built
			h.paths[key], renewed[key] = slices.DeleteFunc(h.paths[key], func(o pathOwner) bool { return o.component == s.Path }), true
		}
		if err := h.conflictLocked(key, owner); err != nil {
			faults = append(faults, document.Source{File: s.File}.Fault(path.Line, "%s http_server: %v", s.Kind, err))
			continue
		}
		h.paths[key], h.addresses[path.Address] = append(h.paths[key], owner), owner
	}
	return faults
}

func (h *servers) conflictLocked(key pathKey, wanted pathOwner) error {
	path := wanted.Route.Path
	if err := wanted.Validate(); err != nil {
		return fmt.Errorf("path %q: %w", path, err)
	}
	if other, shared := h.addresses[key.address]; shared && key.address != "" && other.TLS != wanted.TLS {
		return fmt.Errorf("address %s is also that of %s (line %d), with other TLS settings; want the same cert_file, key_file and client_ca_file",
			key.address, other.component, other.Line)
	}
	for _, other := range h.paths[key] {
		if method, shares := other.SharesMethod(wanted.Route); shares {
			return fmt.Errorf("path %s belongs to %s (line %d) already, for %s; choose another path, other allowed_verbs, or another address",
				path, other.component, other.Line, cmp.Or(method, "every method"))
		}
	}
	return nil
}

// expectPaths registers this file's paths with the HTTP servers.
func (h *servers) expectPaths() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.expectLocked()
}

// expectNewPaths is expectPaths if a path was recorded since the last call of either.
func (h *servers) expectNewPaths() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.expected {
		h.expectLocked()
	}
}

func (h *servers) expectLocked() {
	h.expected = true
	routes := map[string][]httpserver.Route{}
	for key, owners := range h.paths {
		for _, owner := range owners {
			routes[key.address] = append(routes[key.address], owner.Route)
		}
	}
	h.mux.Expect(routes[""])
	component.Shared(h.process, func() *httpserver.Addresses { return &httpserver.Addresses{} }).Expect(routes)
}

// serve returns a consumer with HTTP paths as one that the servers expect.
func (h *servers) serve(consumer ports.Consumer, s *steptree.Step, usesShared bool) (ports.Consumer, error) {
	paths := benthos.Paths(benthos.KindInput, s.Node)
	if len(paths) == 0 && !usesShared {
		return consumer, nil
	}
	served := &servedConsumer{Consumer: consumer, servers: h, usesShared: usesShared}
	for _, path := range paths {
		if path.Address == "" {
			served.paths = append(served.paths, path.Route)
		}
	}
	return served, errors.Join(h.checkPaths(s)...)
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
	servers *servers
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
	c.servers.expectNewPaths()
	if err := c.Consumer.Open(ctx); err != nil {
		if !c.open {
			c.servers.mux.Forget(c.paths) // An input of several may have its own already.
		}
		return err
	}
	if !c.usesShared {
		return nil
	}
	if err := c.servers.shared.Acquire(ctx); err != nil {
		err = errors.Join(err, c.Consumer.Close(ctx))
		c.servers.mux.Forget(c.paths)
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
		c.servers.mux.Forget(c.paths)
		err = errors.Join(err, c.servers.shared.Release(ctx))
	}
	return err
}
