// Package components makes the consumers, services and producers of an adapter: those of Benthos
// (its packages io and pure), "fs", which consumes and produces files in folders that several nodes share, "jetstream" for
// NATS, "sql" for databases, "http", and "cron".
package components

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/budget"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos"
	"github.com/understudy-ha/understudy/bootstrap/components/cron"
	"github.com/understudy-ha/understudy/bootstrap/components/document"
	"github.com/understudy-ha/understudy/bootstrap/components/filename"
	"github.com/understudy-ha/understudy/bootstrap/components/fs"
	"github.com/understudy-ha/understudy/bootstrap/components/fs/fileoutput"
	"github.com/understudy-ha/understudy/bootstrap/components/guard"
	"github.com/understudy-ha/understudy/bootstrap/components/http/httpclient"
	"github.com/understudy-ha/understudy/bootstrap/components/http/httpserver"
	"github.com/understudy-ha/understudy/bootstrap/components/jetstream"
	"github.com/understudy-ha/understudy/bootstrap/components/message"
	"github.com/understudy-ha/understudy/bootstrap/components/secrets"
	"github.com/understudy-ha/understudy/bootstrap/components/sql"
	"github.com/understudy-ha/understudy/profiler"
)

// The types of our own: fs, jetstream and sql are consumers and producers, sql is a service, too, cron is a consumer.
const (
	typeFS        = "fs"
	typeCron      = "cron"
	typeJetStream = "jetstream"
	typeSQL       = "sql"
)

// Options is what a Factory is made from. The zero value is a factory without resources.
type Options struct {
	// Resources is the adapter file's mapping of Benthos resources, or nil.
	Resources *yaml.Node
	// File is the adapter file's name, as faults in Resources show it.
	File string
	// Logger is where components log. Default: nowhere.
	Logger *slog.Logger
	// Dir is where relative paths in the adapter file begin. Default: the working directory.
	Dir string
	// LookupEnv finds environment variables. Default: os.LookupEnv.
	LookupEnv func(name string) (string, bool)
	// HTTP is the adapter file's mapping for the server that all http_server inputs without an address of their own
	// share, or nil: such an input is a fault then.
	HTTP *yaml.Node
	// Mux serves those inputs in place of HTTP; the caller serves it.
	Mux *httpserver.Mux
	// StateDir is a folder of this node where components may keep what they want to remember; "" keeps nothing.
	StateDir string
	// TokenDir is a folder of this node for OAuth 2 refresh tokens; "" keeps none.
	TokenDir string
	// Secrets are hidden in errors and logs, in addition to those that the factory finds.
	Secrets []string
	// After is the factory of the file before, if this one is for a reload: what both files have alike goes on.
	After *Factory
	// Memory is the memory budget of the node, for consumers that reserve a message before they read it. nil means no limit.
	Memory *budget.Budget
	// MemoryLimit is the memory of the node, and MaxMirrored the size of the largest message that its mirror takes. Survey warns of
	// consumers that exceed them. 0 means no limit.
	MemoryLimit, MaxMirrored int64
}

// Factory makes components. It is safe for concurrent use.
type Factory struct {
	options Options
	runtime *benthos.Runtime
	claims  *fs.Claims
	// server is nil if nobody shares one, served its settings; mux has the paths of all.
	server *httpserver.Server
	served string
	mux    *httpserver.Mux
	// clients is what the HTTP clients of this file and of the ones before have in common.
	clients *httpclient.Shared
	// broken is what is wrong with the resources.
	broken error
	// secrets are those of this file and of the one before.
	secrets *secrets.Secrets
	// updates are the tables that the sql statements of this file update.
	updates sql.Updates

	mu sync.Mutex
	// paths are the shapes of those on the shared server that were checked or made, with their owners; guarded by mu.
	paths map[string]pathOwner
	// digests are those of the files that components read, by name; guarded by mu.
	digests map[string]string
}

// pathOwner is the place of an http_server, and the path as it stands there.
type pathOwner struct {
	component string
	line      int
	text      string
}

var _ adapter.Factory = (*Factory)(nil)

// New returns a factory; nothing is started before the first component is made. The error joins everything that
// is wrong with the resources. The factory that comes with it can check components, so that all faults of a file
// can be shown at once, but makes none.
func New(options Options) (*Factory, error) {
	if options.Logger == nil {
		options.Logger = slog.New(slog.DiscardHandler)
	}
	if options.LookupEnv == nil {
		options.LookupEnv = os.LookupEnv
	}
	factory := &Factory{options: options, claims: fs.NewClaims(), mux: options.Mux, secrets: &secrets.Secrets{}}
	factory.clients = &httpclient.Shared{TokenDir: options.TokenDir, Hide: factory.secrets.Error}
	var before *benthos.Runtime
	if after := options.After; after != nil {
		factory.claims, factory.mux, factory.secrets, before = after.claims, after.mux, after.secrets, after.runtime
		factory.clients, factory.options.After = after.clients, nil
	}
	factory.secrets.Add(options.Secrets...)
	factory.secrets.LearnVariables(options.Resources, options.LookupEnv)
	factory.secrets.LearnVariables(options.HTTP, options.LookupEnv)
	options.Logger = slog.New(factory.secrets.Handler(options.Logger.Handler()))
	factory.options.Logger = options.Logger
	if factory.mux == nil {
		factory.mux = &httpserver.Mux{}
	}
	faults := factory.readHTTP(options.After)
	config := benthos.Config{
		Source: factory.source(options.File), Logger: options.Logger, Dir: options.Dir, Mux: factory.mux,
		Served: options.Mux != nil || factory.server != nil, Extend: factory.register,
	}
	if options.Resources != nil {
		var wrong []error
		config.Resources, wrong = config.Source.Resolve(options.Resources)
		factory.secrets.Learn(config.Resources)
		faults = append(faults, wrong...)
	}
	factory.runtime = benthos.NewRuntime(config, before)
	faults = append(faults, factory.runtime.CheckResources()...)
	if factory.broken = errors.Join(factory.secrets.Errors(faults)...); factory.broken != nil {
		return factory, factory.broken
	}
	return factory, nil
}

// readHTTP reads the settings of the shared server. A server that a reload leaves unchanged is taken from the previous factory.
func (f *Factory) readHTTP(after *Factory) []error {
	if f.options.HTTP == nil {
		return nil
	}
	source := f.source(f.options.File)
	node, faults := source.Resolve(f.options.HTTP)
	f.secrets.Learn(node)
	fields := document.NewFields(source, "http", node)
	settings := httpserver.ReadConfig(fields, f.options.Dir)
	settings.Logger = f.options.Logger
	f.served = adapter.Canonical(node) + f.contents(node)
	if after != nil && after.served == f.served {
		f.server = after.server
	} else {
		f.server = httpserver.New(settings, f.mux) // Faulty settings do as well for checking the rest.
	}
	return append(faults, document.Without(fields.Faults(), faults)...)
}

func (f *Factory) source(file string) document.Source {
	return document.Source{File: file, Lookup: f.options.LookupEnv}
}

// Check reports what is wrong with a component, and which paths of the shared HTTP server it wants that another one has, which
// was checked before.
func (f *Factory) Check(spec adapter.Spec) []error {
	config, faults := f.read(spec)
	if config.node != nil {
		name := typeOf(spec)
		what := spec.Kind.String()
		if spec.Kind == profiler.KindService && !strings.HasPrefix(spec.ID, "service-") { // one of many, and it has a name
			what += " " + spec.ID
		}
		wrong := f.runtime.Check(f.source(spec.File), kinds[spec.Kind].benthos, what, name, config.node, f.Types(spec.Kind))
		faults = append(faults, document.Without(wrong, faults)...)
	}
	if config.served {
		faults = append(faults, f.checkPaths(spec, config.node)...)
	}
	return f.secrets.Errors(faults)
}

func (f *Factory) checkPaths(spec adapter.Spec, node *yaml.Node) []error {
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

// part is a component's configuration after it was read: one of the fields is set.
type part struct {
	node     *yaml.Node
	consumer fs.ConsumerConfig
	producer fs.ProducerConfig
	cron     cron.Config
	// fetched and published are a jetstream consumer's and producer's.
	fetched   jetstream.ConsumerConfig
	published jetstream.ProducerConfig
	// rows, filled and written are a sql consumer's, service's and producer's.
	rows    sql.ConsumerConfig
	filled  sql.ServiceConfig
	written sql.ProducerConfig
	// served: it is, or has in it, an input on the shared server.
	served bool
	// identity names the messages of a Benthos input; nil: they have no names.
	identity *benthos.Identity
}

// read resolves a component's configuration, and reads what is ours. Benthos's is for Check alone: to look at it takes longer than
// to build the component.
func (f *Factory) read(spec adapter.Spec) (part, []error) {
	source := f.source(spec.File)
	node, faults := f.resolve(spec)
	f.secrets.Learn(node)
	f.secrets.LearnVariables(spec.Node, f.options.LookupEnv)
	config, wrong := f.readResolved(source, spec, node)
	if spec.MessageID != nil {
		var fault error
		if config.identity, fault = f.readIdentity(source, spec); fault != nil {
			wrong = append(wrong, fault)
		}
	}
	return config, append(faults, document.Without(wrong, faults)...)
}

func (f *Factory) readResolved(source document.Source, spec adapter.Spec, node *yaml.Node) (part, []error) {
	kind, ok := kinds[spec.Kind]
	if !ok {
		return part{}, []error{source.Fault(node.Line, "%s: a %s is no component", spec.Path, spec.Kind)}
	}
	if slices.Contains(kind.own, spec.Type) {
		return f.readOwn(source, spec, node)
	}
	return part{node: node, served: f.server != nil && f.runtime.Unserved(node)}, nil
}

// Types are those that a kind of component can have.
func (f *Factory) Types(kind profiler.Kind) []string {
	names := append(f.runtime.Names(kinds[kind].benthos), kinds[kind].own...)
	if aliases[kind] != "" {
		names = append(names, typeHTTP)
	}
	return names
}

// readIdentity reads a workflow's message-id.
func (f *Factory) readIdentity(source document.Source, spec adapter.Spec) (*benthos.Identity, error) {
	if slices.Contains(kinds[spec.Kind].own, spec.Type) {
		return nil, source.Fault(spec.MessageID.Line, "message-id: %s names its messages itself; leave it out", spec.Type)
	}
	return benthos.ParseIdentity(source, spec.MessageID)
}

// Traits says what is known of a component from its configuration.
func (f *Factory) Traits(spec adapter.Spec) adapter.Traits {
	node, _ := f.resolve(spec)
	if slices.Contains(kinds[spec.Kind].own, spec.Type) {
		return adapter.Traits{Transient: spec.Type == typeCron, Uses: f.contents(node)}
	}
	traits := adapter.Traits{Uses: f.runtime.Uses(node) + f.contents(node)}
	if spec.Kind == profiler.KindConsumer {
		traits.Forgets, traits.Transient = f.runtime.Forgets(node), f.runtime.Transient(node)
	} else {
		traits.Answers, traits.Catches = f.runtime.Answers(node), f.runtime.Catches(node)
	}
	if spec.Kind == profiler.KindProducer {
		traits.Gathers = benthos.Gathers(node)
	}
	if f.runtime.Unserved(node) {
		traits.Uses += f.served
	}
	return traits
}

// kinds says, for each kind of component, what Benthos calls it, and which types of our own there are.
var kinds = map[profiler.Kind]struct {
	benthos benthos.Kind
	own     []string
}{
	profiler.KindConsumer: {benthos.KindInput, []string{typeFS, typeCron, typeJetStream, typeSQL}},
	profiler.KindService:  {benthos.KindProcessor, []string{typeSQL}},
	profiler.KindProducer: {benthos.KindOutput, []string{typeFS, typeJetStream, typeSQL}},
}

func (f *Factory) readOwn(source document.Source, spec adapter.Spec, node *yaml.Node) (part, []error) {
	var result part
	var faults []error
	for key, value := range document.Pairs(node) {
		if key.Value != spec.Type {
			faults = append(faults, source.Fault(key.Line, "%s: unknown key %q beside %s; it has its options below it",
				spec.Kind, key.Value, spec.Type))
			continue
		}
		fields := document.NewFields(source, fmt.Sprintf("%s %s", spec.Kind, spec.Type), value)
		switch {
		case spec.Type == typeCron:
			result.cron = cron.ReadConfig(fields)
			result.cron.Path, result.cron.Logger = spec.Path, f.options.Logger
			if f.options.StateDir != "" {
				result.cron.StateFile = filepath.Join(f.options.StateDir, filename.ForID(spec.Path))
			}
		case spec.Type == typeJetStream:
			place := jetstream.Place{Path: spec.Path, Dir: f.options.Dir, Logger: f.options.Logger}
			if spec.Kind == profiler.KindConsumer {
				result.fetched = jetstream.ReadConsumerConfig(fields, place)
			} else {
				result.published = jetstream.ReadProducerConfig(fields, place)
			}
		case spec.Type == typeSQL:
			place := sql.Place{Path: spec.Path, Dir: f.options.Dir, Logger: f.options.Logger, Updates: &f.updates}
			switch spec.Kind {
			case profiler.KindConsumer:
				result.rows = sql.ReadConsumerConfig(fields, place)
			case profiler.KindService:
				result.filled = sql.ReadServiceConfig(fields, place)
			default:
				result.written = sql.ReadProducerConfig(fields, place)
			}
		case spec.Kind == profiler.KindConsumer:
			result.consumer = fs.ReadConsumerConfig(fields, f.options.Dir)
			result.consumer.Path, result.consumer.Logger, result.consumer.Claims = spec.Path, f.options.Logger, f.claims
			result.consumer.Memory, result.consumer.MaxMirrored = f.options.Memory, f.maxContent()
		default:
			result.producer = fs.ReadProducerConfig(fields, f.options.Dir)
			result.producer.Path, result.producer.Logger = spec.Path, f.options.Logger
		}
		faults = append(faults, fields.Faults()...)
	}
	return result, faults
}

// ready reads a component's configuration in order to make it.
func (f *Factory) ready(spec adapter.Spec) (part, error) {
	config, faults := f.read(spec)
	return config, errors.Join(f.broken, errors.Join(faults...))
}

// Consumer makes a consumer.
func (f *Factory) Consumer(spec adapter.Spec) (adapter.Consumer, error) {
	consumer, err := f.consumer(spec)
	if err != nil || !f.secrets.Any() || spec.Type == typeFS {
		return consumer, f.secrets.Error(err)
	}
	discreet := &discreetConsumer{consumer, f.secrets}
	if rescanner, is := consumer.(adapter.Rescanner); is {
		return &discreetRescanner{discreet, rescanner}, nil
	}
	return discreet, nil
}

func (f *Factory) consumer(spec adapter.Spec) (adapter.Consumer, error) {
	config, err := f.ready(spec)
	if err != nil {
		return nil, err
	}
	switch spec.Type {
	case typeFS:
		return fs.NewConsumer(config.consumer), nil
	case typeCron:
		return cron.NewConsumer(config.cron), nil
	case typeJetStream:
		return jetstream.NewConsumer(config.fetched), nil
	case typeSQL:
		return sql.NewConsumer(config.rows), nil
	}
	consumer, err := f.input(spec, config.node)
	if err != nil {
		return nil, err
	}
	if config.served {
		if err := errors.Join(f.checkPaths(spec, config.node)...); err != nil {
			return nil, err
		}
		served := &servedConsumer{Consumer: consumer, factory: f}
		for _, path := range benthos.Paths(benthos.KindInput, config.node) {
			served.paths = append(served.paths, path.Text)
		}
		consumer = served
	}
	if config.identity != nil {
		return benthos.NewIdentified(consumer, config.identity, spec.Path, f.options.Logger), nil
	}
	return consumer, nil
}

// Service makes a service.
func (f *Factory) Service(spec adapter.Spec) (adapter.Service, error) {
	config, err := f.ready(spec)
	if err != nil {
		return nil, f.secrets.Error(err)
	}
	var made adapter.Service
	if spec.Type == typeSQL {
		made, err = sql.NewService(config.filled)
	} else {
		made, err = benthos.NewService(f.runtime, spec.Path, config.node)
	}
	if err != nil || !f.secrets.Any() {
		return made, f.secrets.Error(err)
	}
	return &discreetService{made, f.secrets}, nil
}

// Producer makes a producer.
func (f *Factory) Producer(spec adapter.Spec) (adapter.Producer, error) {
	producer, err := f.producer(spec)
	if err == nil {
		node, _ := f.resolve(spec) // its faults have been reported
		producer = f.runtime.Guard(producer, node)
	}
	if err != nil || !f.secrets.Any() || spec.Type == typeFS {
		return producer, f.secrets.Error(err)
	}
	return &discreetProducer{producer, f.secrets}, nil
}

func (f *Factory) producer(spec adapter.Spec) (adapter.Producer, error) {
	config, err := f.ready(spec)
	if err != nil {
		return nil, err
	}
	switch spec.Type {
	case typeFS:
		return fs.NewProducer(config.producer), nil
	case typeJetStream:
		return jetstream.NewProducer(config.published), nil
	case typeSQL:
		return sql.NewProducer(config.written), nil
	}
	policy, node := benthos.Batching(config.node)
	producer, err := f.output(spec, node, config.served)
	if err != nil || policy == nil {
		return producer, err
	}
	return benthos.NewGatherer(f.runtime, spec.Path, policy, f.runtime.Guard(producer, node))
}

// output makes a producer that is not of our own types, and does not gather messages.
func (f *Factory) output(spec adapter.Spec, node *yaml.Node, served bool) (adapter.Producer, error) {
	checked := guard.Interpolations(node)
	if options, alone := f.alone(checked, "http_client", "rate_limit", "batching"); alone {
		return httpclient.NewProducer(spec.Path, options, benthos.Files(f.options.Dir), f.clients, f.options.Logger)
	}
	if options, alone := f.alone(checked, "file"); alone {
		return fileoutput.NewProducer(spec.Path, options, benthos.Files(f.options.Dir))
	}
	producer, err := benthos.NewProducer(f.runtime, spec.Path, node)
	if err != nil {
		return nil, err
	}
	if served {
		return &servedProducer{Producer: producer, server: f.server}, nil
	}
	return producer, nil
}

// Figures are the values that metric processors keep, those of earlier files included.
func (f *Factory) Figures() []benthos.Figure { return f.runtime.Figures() }

// Codec gives batches their form in the mirror.
func (f *Factory) Codec() adapter.Codec { return message.Codec{} }

// ChangeOver makes the resources of this factory's file those that count, and its paths those that there are.
func (f *Factory) ChangeOver(ctx context.Context) error {
	f.expectPaths()
	return f.runtime.ChangeOver(ctx)
}

// Close closes the resources, when all components have been closed; with a factory After it, or before it, only those that the
// other does not have.
func (f *Factory) Close(ctx context.Context) error { return f.runtime.Close(ctx) }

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
	adapter.Consumer
	factory *Factory
	paths   []string

	mu   sync.Mutex
	open bool // guarded by mu
}

// Unconnected returns why the input has no connection, nil if it has one.
func (c *servedConsumer) Unconnected() error { return adapter.MissingConnection(c.Consumer) }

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
