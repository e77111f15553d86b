// Package components makes the consumers, services and producers of an adapter. A type is either in the registry of the public API
// (registry.go, and package bridge), or it runs in Benthos (package benthos).
package components

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"log/slog"
	"os"
	"slices"
	"sync"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	adapterfile "github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos"
	"github.com/understudy-ha/understudy/bootstrap/components/config/secrets"
	"github.com/understudy-ha/understudy/bootstrap/components/config/steptree"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpclient"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpserver"
	"github.com/understudy-ha/understudy/bootstrap/components/files/fs"
	"github.com/understudy-ha/understudy/bootstrap/components/files/rollcall"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/answers"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/child"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/formerkey"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/problem"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/track"
	"github.com/understudy-ha/understudy/bootstrap/health"
	"github.com/understudy-ha/understudy/bootstrap/replicated"
	"github.com/understudy-ha/understudy/internal/redact"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/profiler"
)

// Options is what a Factory is made from. The zero value is a factory without resources.
type Options struct {
	// Resources is the adapter file's mapping of Benthos resources, or nil.
	Resources *yaml.Node
	// UnbuiltResources are left out of Resources. Those of them that After has made stay, for the components that use them.
	UnbuiltResources *yaml.Node
	// File is the adapter file's name, as faults in Resources show it.
	File string
	// PlainClaims is set if Java members of Interlok share the input folders, so that a claim must be NAME.wip.
	PlainClaims bool
	// Logger is where components log. Default: nowhere.
	Logger *slog.Logger
	// Dir is where relative paths in the adapter file begin. Default: the working directory.
	Dir string
	// LookupEnv finds environment variables. Default: os.LookupEnv.
	LookupEnv func(name string) (string, bool)
	// Relocate is that of spec.Snapshot.
	Relocate func(*yaml.Node)
	// HTTP is the adapter file's mapping for the server that all http_server inputs without an address of their own
	// share, or nil: such an input is a fault then.
	HTTP *yaml.Node
	// Mux serves those inputs in place of HTTP; the caller serves it.
	Mux *httpserver.Mux
	// StateDir is a folder of this node where components may keep what they want to remember; "" keeps nothing.
	StateDir string
	// TokenDir is a folder of this node for OAuth 2 refresh tokens; "" keeps none.
	TokenDir string
	// Values has the replicated values of the node. It may be nil. A factory with After keeps those of After.
	Values *replicated.Set
	// Registry has components beside the built-in ones and those of component.Default, such as those of plugins. It may be nil.
	Registry *component.Registry
	// Launcher starts the programs of workflows. Default: without a shim. A factory with After keeps the launcher of that.
	Launcher child.Launcher
	// Problems gets the health reasons that components report. It may be nil. A factory with After keeps the board of that.
	Problems *health.Board
	// OutputFolders is nil if no other node can take over. A factory with After keeps those of After.
	OutputFolders *rollcall.Folders
	// FormerKeys reports whether receivers may have keys of a release up to 0.3.0. It may be nil. A factory with After keeps that of After.
	FormerKeys func() bool
	// Secrets are hidden in errors and logs, in addition to those that the factory finds.
	Secrets []string
	// PrivateValues are hidden too, except in business keys.
	PrivateValues []string
	// After is the factory of the previous file in a reload. Resources that both files define identically are kept.
	After *Factory
	// Specs are all components of the file. Without them the factory has no Findings.
	Specs iter.Seq[ports.Spec]
	// Known are the Findings of an earlier factory, or nil. What they have about an unchanged workflow is not analysed again.
	Known *Findings
	// Checked is another factory with the same Specs and variables, or nil. It may be closed. Its steps are not parsed again, but the files
	// that they name are read again. Its secrets are hidden too.
	Checked *Factory
	// Answers is set for a replay. Its clients of HTTP and SQL then make only the calls that the Book allows.
	Answers *answers.Book
	// Work gets the counts of the factory. It may be nil.
	Work *Work
	// Memory is the memory budget of the node, for consumers that reserve a message before they read it. nil means no limit.
	Memory *budget.Budget
	// MemoryLimit is the memory of the node, and MaxMirrored the size of the largest message that its mirror takes. Survey warns of
	// consumers that exceed them. 0 means no limit.
	MemoryLimit, MaxMirrored int64
}

// Factory checks and builds the components of one version of an adapter file. It is safe for concurrent use.
type Factory struct {
	options  Options
	types    *registry
	analyzer *analyzer
	builder  builder
	findings *recorder
	runtime  *benthos.Runtime
	// clients and secrets are shared with the factories of earlier and later files.
	clients *httpclient.Shared
	secrets *secrets.Secrets
	// previewers has an idle previewer for each step of a replay.
	previewers sync.Map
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
	f := &Factory{options: options, types: newRegistry(options.Memory), secrets: secrets.New()}
	if options.Checked != nil && options.After == nil {
		f.secrets = options.Checked.secrets.Extension()
	}
	f.clients = &httpclient.Shared{TokenDir: options.TokenDir, Values: options.Values, Hide: f.secrets.Error}
	f.clients.HideSessions(&f.secrets.Secrets)
	before := &analyzer{servers: &servers{mux: cmp.Or(options.Mux, &httpserver.Mux{}), process: &component.Scope{}}}
	if after := options.After; after != nil {
		before, f.secrets, f.clients, f.options.After = after.analyzer, after.secrets, after.clients, nil
	}
	f.secrets.Add(options.Secrets...)
	f.secrets.AddPrivate(options.PrivateValues...)
	f.secrets.LearnVariables(options.Resources, options.LookupEnv)
	f.secrets.LearnVariables(options.HTTP, options.LookupEnv)
	mux, process := before.servers.mux, before.servers.process
	component.Shared(process, func() *httpserver.Mux { return mux })
	component.Shared(process, func() *httpclient.Shared { return f.clients })
	formerkey.Share(process, options.FormerKeys)
	child.Share(process, options.Launcher)
	answers.Share(process, options.Answers)
	problem.Share(process, options.Problems)
	replicated.Share(process, options.Values)
	rollcall.Share(process, options.OutputFolders)
	if options.PlainClaims {
		fs.UsePlainClaims(process)
	}

	a := &analyzer{
		types: f.types, secrets: f.secrets, files: &fileDigests{dir: options.Dir}, servers: &servers{mux: mux, process: process},
		lookupEnv: options.LookupEnv, relocate: options.Relocate, work: cmp.Or(options.Work, &Work{}),
		trees: map[componentKey][]tree{}, learned: map[fingerprint]bool{}, learnedBefore: before.learnedSoFar(),
		common: component.Env{
			Dir: options.Dir, StateDir: options.StateDir, MaxContent: max(options.MaxMirrored-metadataRoom, 0),
			Logger: slog.New(f.secrets.Handler(redact.HandlerWithoutValues(options.Logger.Handler()))), Process: process, Adapter: &component.Scope{},
		},
	}
	redact.AddConfiguration(options.Dir + " " + options.StateDir) // errors about files name these folders
	faults := a.readHTTP(options.File, options.HTTP, before.servers)
	config := benthos.Config{
		Source: a.source(options.File), Logger: a.common.Logger, Dir: options.Dir, Mux: mux, Served: options.Mux != nil || a.servers.shared != nil,
		Native: f.types.native, Extend: extend, Env: a.common, Registry: &f.types.Registry, Files: a.files.contents,
	}
	if options.Resources != nil {
		var wrong []error
		config.Resources, wrong = config.Source.Resolve(options.Resources)
		f.secrets.Learn(config.Resources)
		a.addNames(config.Resources)
		adapterfile.Visitor(benthos.AddDefaults).Resources(config.Resources)
		faults = append(faults, wrong...)
	}
	if options.UnbuiltResources != nil {
		config.Kept, _ = config.Source.Resolve(options.UnbuiltResources) // only their labels are used
	}
	f.runtime = benthos.NewRuntime(config, before.runtime)
	a.runtime, f.types.runtime = f.runtime, f.runtime
	faults = slices.Concat(faults, f.types.fill(options.Registry), a.checkResources(options.File, config.Resources))
	f.analyzer, f.builder = a, builder{analyzer: a, memory: options.Memory, broken: errors.Join(f.secrets.Errors(faults)...)}
	f.findings = newRecorder(a, a.commonFingerprint(&options, config.Resources), options.Specs, options.Known)
	a.findings, f.options.Checked = f.findings, nil
	if options.Checked != nil {
		a.adoptTrees(options.Checked.analyzer, options.Specs)
	}
	return f, f.builder.broken
}

// Findings returns what the factory has found out, and will find out. They stay usable after it is closed.
func (f *Factory) Findings() *Findings { return f.findings.own }

// Types are those that a kind of component can have.
func (f *Factory) Types(kind profiler.Kind) []string { return slices.Clone(f.types.names(kind)) }

// Steps returns a component with the steps inside it. Its nodes contain secrets.
func (f *Factory) Steps(spec ports.Spec) *steptree.Step { return f.analyzer.tree(spec).Step }

// Traits implements ports.Factory.
func (f *Factory) Traits(spec ports.Spec) ports.Traits {
	root := f.analyzer.tree(spec)
	traits := root.traits()
	if spec.Kind == profiler.KindService {
		traits.Target = root.Target
	}
	return traits
}

// Consumer makes a consumer.
func (f *Factory) Consumer(spec ports.Spec) (ports.Consumer, error) {
	if spec.Unbuilt {
		return f.analyzer.doorkeeper(spec), nil
	}
	return buildRecorded(f, spec, f.builder.consumer)
}

// Service makes a service.
func (f *Factory) Service(spec ports.Spec) (ports.Service, error) {
	return buildRecorded(f, spec, f.builder.service)
}

// Producer makes a producer.
func (f *Factory) Producer(spec ports.Spec) (ports.Producer, error) {
	return buildRecorded(f, spec, f.builder.producer)
}

// Tracker implements ports.Factory.
func (f *Factory) Tracker(consumer ports.Spec) (ports.Tracker, error) {
	step := f.Steps(consumer)
	consumer.Track = f.analyzer.withColumns(step, consumer.Track, false) // a later step may add the field
	consumer.OrderBy = f.analyzer.withColumns(step, consumer.OrderBy, true)
	tracker, faults := track.New(f.analyzer.source(consumer.File), consumer, f.analyzer.sourceOf(step), f.secrets.HideCredentials)
	tracker.Secrets = &f.secrets.Secrets
	return tracker, f.secrets.Error(errors.Join(faults...))
}

// Inboxes returns the input folders of the fs consumers. They stay usable after the factory is closed.
func (f *Factory) Inboxes(specs iter.Seq[ports.Spec]) (inboxes []*fs.Inbox) {
	for spec := range specs {
		if spec.Kind != profiler.KindConsumer {
			continue
		}
		if inbox := f.inbox(spec); inbox != nil {
			inboxes = append(inboxes, inbox)
		}
	}
	return inboxes
}

// inbox returns nil for a consumer of another type, or with errors.
func (f *Factory) inbox(spec ports.Spec) (inbox *fs.Inbox) {
	if known, has := f.findings.lookup(spec, stageInbox); has {
		return known.inbox
	}
	t := f.analyzer.tree(spec)
	if t.Definition == nil || len(t.faults) > 0 {
		return nil
	}
	instance, faults := f.analyzer.specimen(t.Step)
	if len(faults) > 0 {
		return nil
	}
	if consumer, is := instance.Component.(*fs.Consumer); is {
		inbox = consumer.Inbox()
	}
	f.findings.update(spec, func(found *finding) { found.passed, found.inbox = found.passed|stageInbox, inbox })
	return inbox
}

// UseMemory lets the HTTP clients pass their OAuth 2 refresh tokens, and the pauses after refused logins, on to the next master.
func (f *Factory) UseMemory(memory *ports.Memory) {
	if memory == nil {
		f.clients.UseMirror(nil)
		return
	}
	f.clients.UseMirror(memory)
}

// Figures are the values that metric processors keep, those of earlier files included.
func (f *Factory) Figures() []benthos.Figure { return f.runtime.Figures() }

// Codec returns the encoding of batches in the mirror.
func (f *Factory) Codec() ports.Codec { return message.Codec{} }

// ExpectPaths compiles the routes of the HTTP consumers that have been made, which their first opening would otherwise do. Nothing listens.
func (f *Factory) ExpectPaths() { f.analyzer.servers.expectPaths() }

// ChangeOver activates the resources and HTTP paths of this factory's file, in place of the previous file's.
func (f *Factory) ChangeOver(ctx context.Context) error {
	f.analyzer.servers.expectPaths()
	return f.runtime.ChangeOver(ctx)
}

// Close closes the resources, after all components have been closed. Resources that are shared with the previous or next factory of a
// reload stay open.
func (f *Factory) Close(ctx context.Context) error { return f.runtime.Close(ctx) }
