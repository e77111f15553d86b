// Package components makes the consumers, services and producers of an adapter. A type is either in the registry of the public API
// (registry.go, and package bridge), or it runs in Benthos (package benthos).
package components

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"sync"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos/guard"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos/wrapped"
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/bootstrap/components/config/secrets"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpclient"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpserver"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/child"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/profiler"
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
	// Registry has components beside the built-in ones and those of component.Default, such as those of plugins. It may be nil.
	Registry *component.Registry
	// Launcher starts the programs of workflows. Default: without a shim. A factory with After keeps the launcher of that.
	Launcher child.Launcher
	// Secrets are hidden in errors and logs, in addition to those that the factory finds.
	Secrets []string
	// After is the factory of the previous file in a reload. Resources that both files define identically are kept.
	After *Factory
	// Memory is the memory budget of the node, for consumers that reserve a message before they read it. nil means no limit.
	Memory *budget.Budget
	// MemoryLimit is the memory of the node, and MaxMirrored the size of the largest message that its mirror takes. Survey warns of
	// consumers that exceed them. 0 means no limit.
	MemoryLimit, MaxMirrored int64
}

// Factory makes components. It is safe for concurrent use.
type Factory struct {
	options  Options
	runtime  *benthos.Runtime
	registry component.Registry
	// shared are the definitions in the registry that Benthos knows too: the native and the wrapped ones.
	shared  []component.Definition
	wrapped wrapped.Types
	// process is shared with the factories of earlier and later files; scope is that of this file.
	process *component.Scope
	scope   component.Scope
	// server is the shared HTTP server, or nil if there is none, and served holds its settings. mux has the paths of all workflows.
	server *httpserver.Server
	served string
	mux    *httpserver.Mux
	// clients is what the HTTP clients of this file and of the ones before have in common.
	clients *httpclient.Shared
	// broken is the error of the file's resources, if any.
	broken error
	// secrets holds the secrets of this adapter file and of the previous one.
	secrets *secrets.Secrets

	mu sync.Mutex
	// paths are those of the HTTP components that were checked or made, and addresses has one of them for each address; guarded by mu.
	paths     map[pathKey][]pathOwner
	addresses map[string]pathOwner
	// digests are those of the files that components read, by name; guarded by mu.
	digests map[string]string
}

var _ ports.Factory = (*Factory)(nil)

// New returns a factory; nothing is started before the first component is made. The error joins everything that
// is wrong with the resources. The factory that comes with it can check components, so that all faults of a file
// can be shown at once, but makes none.
func New(options Options) (*Factory, error) {
	if options.Logger == nil {
		options.Logger = slog.New(slog.DiscardHandler)
	}
	if options.Launcher == nil {
		options.Launcher = child.Direct()
	}
	if options.LookupEnv == nil {
		options.LookupEnv = os.LookupEnv
	}
	factory := &Factory{options: options, process: &component.Scope{}, mux: options.Mux, secrets: &secrets.Secrets{}}
	natives := nativeServices()
	factory.wrapped = wrappedTypes(options.Memory)
	factory.shared = append(factory.wrapped.Definitions(), natives...)
	factory.clients = &httpclient.Shared{TokenDir: options.TokenDir, Hide: factory.secrets.Error}
	var before *benthos.Runtime
	if after := options.After; after != nil {
		factory.process, factory.mux, factory.secrets, before = after.process, after.mux, after.secrets, after.runtime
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
	component.Shared(factory.process, func() *httpserver.Mux { return factory.mux })
	component.Shared(factory.process, func() *httpclient.Shared { return factory.clients })
	child.Share(factory.process, options.Launcher)
	faults := factory.readHTTP(options.After)
	config := benthos.Config{
		Source: factory.source(options.File), Logger: options.Logger, Dir: options.Dir, Mux: factory.mux,
		Served: options.Mux != nil || factory.server != nil, Native: natives, Extend: extend,
		Wrapped: factory.wrapped, Env: factory.env(ports.Spec{}), Registry: &factory.registry,
	}
	if options.Resources != nil {
		var wrong []error
		config.Resources, wrong = config.Source.Resolve(options.Resources)
		factory.secrets.Learn(config.Resources)
		faults = append(faults, wrong...)
	}
	factory.runtime = benthos.NewRuntime(config, before)
	faults = append(faults, factory.fillRegistry()...)
	faults = append(faults, factory.checkResources(config.Source, config.Resources)...)
	if factory.broken = errors.Join(factory.secrets.Errors(faults)...); factory.broken != nil {
		return factory, factory.broken
	}
	return factory, nil
}

func (f *Factory) source(file string) document.Source {
	return document.Source{File: file, Lookup: f.options.LookupEnv}
}

// Check reports the errors in a component, including paths on the shared HTTP server that conflict with a component checked earlier.
func (f *Factory) Check(spec ports.Spec) []error {
	if f.hasMembers(spec) {
		return f.checkWithMembers(spec)
	}
	config, faults := f.read(spec)
	faults = append(faults, f.checkTrack(spec)...)
	if config.node != nil {
		name := typeOf(spec)
		what := spec.Kind.String()
		if spec.Kind == profiler.KindService && !strings.HasPrefix(spec.ID, "service-") { // one of many, and it has a name
			what += " " + spec.ID
		}
		wrong := f.runtime.Check(f.source(spec.File), kinds[spec.Kind].benthos, what, name, config.checked, f.Types(spec.Kind))
		faults = append(faults, document.Without(wrong, faults)...)
	}
	if config.served || config.node != nil && spec.Kind == profiler.KindConsumer {
		faults = append(faults, f.checkPaths(spec, config.node)...)
	}
	if spec.AllNodes && len(faults) == 0 {
		faults = f.checkOnAllNodes(spec, config)
	}
	return f.secrets.Errors(faults)
}

// part is a component's configuration after it was read. One of node and instance is set.
type part struct {
	// node is the configuration of a component that Benthos runs, and checked the same for its linter.
	node, checked *yaml.Node
	// inside are the registered services in node.
	inside []*bridge.Service
	// instance is a registered component.
	instance *bridge.Instance
	// served is set if the component is, or contains, an input on the shared server.
	served bool
	// identity gives the messages of a Benthos input their ids; nil if they have none.
	identity *benthos.Identity
}

// read resolves a component's configuration, and builds it if it is registered. Benthos's are linted only by Check, because that
// takes longer than to build them.
func (f *Factory) read(spec ports.Spec) (part, []error) {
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

func (f *Factory) readResolved(source document.Source, spec ports.Spec, node *yaml.Node) (part, []error) {
	if _, ok := kinds[spec.Kind]; !ok {
		return part{}, []error{source.Fault(node.Line, "%s: a %s is no component", spec.Path, spec.Kind)}
	}
	if definition, registered := f.definition(spec); registered {
		instance, faults := f.instance(definition, spec, node)
		return part{instance: instance}, faults
	}
	config, faults := f.readNested(source, spec, node)
	config.served = f.server != nil && f.runtime.Unserved(config.node)
	return config, faults
}

// readIdentity reads a workflow's message-id.
func (f *Factory) readIdentity(source document.Source, spec ports.Spec) (*benthos.Identity, error) {
	if definition, _ := f.definition(spec); definition.Spec.QualifiedIDs || definition.Spec.Capabilities.Redelivers {
		return nil, source.Fault(spec.MessageID.Line, "message-id: %s names its messages itself; leave it out", spec.Type)
	}
	return benthos.ParseIdentity(source, spec.MessageID)
}

// Traits returns the properties of a component that follow from its configuration.
func (f *Factory) Traits(spec ports.Spec) ports.Traits {
	if f.hasMembers(spec) {
		return f.traitsWithMembers(spec)
	}
	node, _ := f.resolve(spec)
	if definition, registered := f.definition(spec); registered {
		return f.registeredTraits(definition, spec, node)
	}
	layout, inside := f.layout(spec, node)
	node = layout.Running
	traits := ports.Traits{Uses: f.runtime.Uses(node) + f.contents(node)}
	for _, one := range inside {
		its := f.registeredTraits(one.definition, one.spec, one.Node)
		traits.Uses, traits.Answers, traits.Responds = traits.Uses+its.Uses, traits.Answers || its.Answers, traits.Responds || its.Responds
	}
	if spec.Kind == profiler.KindConsumer {
		traits.Forgets, traits.Transient = f.runtime.Forgets(node), f.runtime.Transient(node)
	} else {
		traits.Answers, traits.Catches = traits.Answers || f.runtime.Answers(node), f.runtime.Catches(node)
	}
	if spec.Kind == profiler.KindProducer {
		traits.Gathers = benthos.Gathers(node)
	}
	if f.runtime.Unserved(node) {
		traits.Uses += f.served
	}
	return traits
}

// ready reads a component's configuration in order to make it.
func (f *Factory) ready(spec ports.Spec) (part, error) {
	config, faults := f.read(spec)
	return config, errors.Join(f.broken, errors.Join(faults...))
}

// Consumer makes a consumer.
func (f *Factory) Consumer(spec ports.Spec) (ports.Consumer, error) {
	consumer, err := f.consumer(spec)
	if err != nil || !f.secrets.Any() {
		return consumer, f.secrets.Error(err)
	}
	return &discreetConsumer{consumer, f.secrets}, nil
}

func (f *Factory) consumer(spec ports.Spec) (ports.Consumer, error) {
	config, err := f.ready(spec)
	if err != nil {
		return nil, err
	}
	var consumer ports.Consumer
	if config.instance != nil {
		consumer = config.instance.Consumer(f.options.Memory)
	} else if consumer, err = f.input(spec, config.node); err != nil {
		return nil, err
	}
	if config.node != nil {
		if consumer, err = f.serve(consumer, spec, config); err != nil {
			return nil, err
		}
	}
	if config.identity != nil {
		return benthos.NewIdentified(consumer, config.identity, spec.Path, f.options.Logger), nil
	}
	return consumer, nil
}

// Service makes a service.
func (f *Factory) Service(spec ports.Spec) (ports.Service, error) {
	config, err := f.ready(spec)
	if err != nil {
		return nil, f.secrets.Error(err)
	}
	var made ports.Service
	if config.instance != nil {
		made = config.instance.Service()
	} else {
		made, err = f.processor(spec, config.node, config.inside)
	}
	if err != nil || !f.secrets.Any() {
		return made, f.secrets.Error(err)
	}
	return &discreetService{made, f.secrets}, nil
}

// Producer makes a producer.
func (f *Factory) Producer(spec ports.Spec) (ports.Producer, error) {
	if f.hasMembers(spec) {
		return f.producerWithMembers(spec)
	}
	producer, err := f.producer(spec)
	if err == nil {
		node, _ := f.resolve(spec) // its faults have been reported
		producer = f.runtime.Guard(producer, node)
	}
	if err != nil || !f.secrets.Any() {
		return producer, f.secrets.Error(err)
	}
	return &discreetProducer{producer, f.secrets}, nil
}

func (f *Factory) producer(spec ports.Spec) (ports.Producer, error) {
	config, err := f.ready(spec)
	if err != nil {
		return nil, err
	}
	if config.instance != nil {
		return config.instance.Producer(), nil
	}
	policy, node := benthos.Batching(config.node)
	producer, err := f.output(spec, node, config.served)
	if err != nil || policy == nil {
		return producer, err
	}
	return benthos.NewGatherer(f.runtime, spec.Path, policy, f.runtime.Guard(producer, node))
}

// output makes a producer that Benthos describes, and that does not gather messages.
func (f *Factory) output(spec ports.Spec, node *yaml.Node, served bool) (ports.Producer, error) {
	if instance, err := f.direct(spec, guard.Interpolations(node)); err != nil {
		return nil, err
	} else if instance != nil {
		of, _ := f.wrappedType(spec)
		return of.Producer(instance, spec.Path), nil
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

// Codec returns the encoding of batches in the mirror.
func (f *Factory) Codec() ports.Codec { return message.Codec{} }

// ChangeOver activates the resources and HTTP paths of this factory's file, in place of the previous file's.
func (f *Factory) ChangeOver(ctx context.Context) error {
	f.expectPaths()
	return f.runtime.ChangeOver(ctx)
}

// Close closes the resources, after all components have been closed. Resources that are shared with the previous or next factory of a
// reload stay open.
func (f *Factory) Close(ctx context.Context) error { return f.runtime.Close(ctx) }
