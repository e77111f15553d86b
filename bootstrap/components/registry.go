package components

import (
	"fmt"
	"slices"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos"
	_ "github.com/understudy-ha/understudy/bootstrap/components/benthos/methods" // registers Bloblang methods
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/amqp"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/cron"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/jetstream"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/kafka"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/sql"
	"github.com/understudy-ha/understudy/bootstrap/components/files/fs"
	"github.com/understudy-ha/understudy/bootstrap/components/files/ftp"
	"github.com/understudy-ha/understudy/bootstrap/components/files/s3"
	"github.com/understudy-ha/understudy/bootstrap/components/files/sftp"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/jolt"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
	"github.com/understudy-ha/understudy/bootstrap/components/steps/fanout"
	"github.com/understudy-ha/understudy/bootstrap/components/steps/javascript"
	"github.com/understudy-ha/understudy/bootstrap/components/steps/memorycache"
	"github.com/understudy-ha/understudy/bootstrap/components/steps/messageid"
	"github.com/understudy-ha/understudy/bootstrap/components/steps/produce"
	"github.com/understudy-ha/understudy/bootstrap/components/steps/reply"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/profiler"
)

// Builtin returns the definitions of the built-in components. To add one, add its package to bridged.
func Builtin() []component.Definition {
	return slices.Concat(bridged(), wrappedTypes(nil).Definitions(), nativeServices())
}

// bridged returns the built-in components that run through package bridge, like those of users.
func bridged() []component.Definition {
	connectors := slices.Concat(
		amqp.Components(), cron.Components(), fs.Components(), ftp.Components(), jetstream.Components(),
		kafka.Components(), s3.Components(), sftp.Components(), sql.Components(),
	)
	services := slices.Concat(javascript.Components(), jolt.Components(), memorycache.Components(), messageid.Components(), reply.Components())
	return append(slices.Concat(connectors, services), produce.Definition(connectors), fanout.Definition())
}

// kinds has the names that the public API and Benthos use for each kind of component.
var kinds = map[profiler.Kind]struct {
	public  component.Kind
	benthos benthos.Kind
}{
	profiler.KindConsumer: {component.KindConsumer, benthos.KindInput},
	profiler.KindService:  {component.KindService, benthos.KindProcessor},
	profiler.KindProducer: {component.KindProducer, benthos.KindOutput},
}

// fillRegistry registers the built-in components, those that are compiled into the program, and those of Options.Registry.
func (f *Factory) fillRegistry() (faults []error) {
	definitions := slices.Concat(bridged(), f.shared, component.Default.Definitions())
	if extra := f.options.Registry; extra != nil && extra != component.Default {
		definitions = append(definitions, extra.Definitions()...)
	}
	for kind, names := range kinds {
		taken := f.unregisteredTypes(kind)
		for _, definition := range definitions {
			switch spec := definition.Spec; {
			case spec.Kind != names.public:
			case slices.Contains(taken, spec.Name):
				faults = append(faults, fmt.Errorf("%s %q is registered, but a built-in component has that name; rename it", spec.Kind, spec.Name))
			default:
				if err := f.registry.Register(definition); err != nil {
					faults = append(faults, err)
				}
			}
		}
	}
	return faults
}

// unregisteredTypes are the types that Benthos runs.
func (f *Factory) unregisteredTypes(kind profiler.Kind) []string {
	return slices.DeleteFunc(f.runtime.Names(kinds[kind].benthos), func(name string) bool { return f.inBenthos(kinds[kind].public, name) })
}

// Types are those that a kind of component can have.
func (f *Factory) Types(kind profiler.Kind) []string {
	names := f.unregisteredTypes(kind)
	for _, definition := range f.registry.Definitions() {
		if definition.Spec.Kind == kinds[kind].public {
			names = append(names, definition.Spec.Name)
		}
	}
	return names
}

// definition returns the definition of a component that runs through package bridge.
func (f *Factory) definition(spec ports.Spec) (component.Definition, bool) {
	if f.inBenthos(kinds[spec.Kind].public, spec.Type) {
		return component.Definition{}, false
	}
	return f.registry.Lookup(kinds[spec.Kind].public, spec.Type)
}

// parse reads the options of a registered component from its resolved node.
func (f *Factory) parse(definition component.Definition, spec ports.Spec, node *yaml.Node) *component.Config {
	options := component.Node{Line: node.Line}
	for key, value := range document.Pairs(node) {
		if key.Value == spec.Type {
			options = component.FromYAML(value)
		}
	}
	config := component.Parse(definition.Spec.Options, options, f.options.Dir)
	f.secrets.Add(config.Secrets()...)
	return config
}

// instance builds a registered component from its resolved node. It returns an instance together with errors only if the node has an extra
// key beside the type.
func (f *Factory) instance(definition component.Definition, spec ports.Spec, node *yaml.Node) (*bridge.Instance, []error) {
	source := f.source(spec.File)
	faults := keysBeside(source, spec, node)
	built, err := bridge.Build(definition, f.parse(definition, spec, node), f.env(spec))
	return built, append(faults, optionFaults(source, fmt.Sprintf("%s %s", spec.Kind, spec.Type), err, node.Line)...)
}

func (f *Factory) env(spec ports.Spec) component.Env {
	return component.Env{
		Path: spec.Path, Step: spec.ID, Dir: f.options.Dir, StateDir: f.options.StateDir, MaxContent: f.maxContent(),
		Logger: f.options.Logger, Process: f.process, Adapter: &f.scope, AllNodes: spec.AllNodes, MayStream: spec.MayStream,
	}
}

// optionFaults gives the errors in the options of a component the name of their file. what names the component.
func optionFaults(source document.Source, what string, err error, line int) (faults []error) {
	for _, wrong := range component.OptionErrors(err, line) {
		faults = append(faults, source.Fault(wrong.Line, "%s: %s", what, wrong.Message))
	}
	return faults
}

func keysBeside(source document.Source, spec ports.Spec, node *yaml.Node) (faults []error) {
	for key := range document.Pairs(node) {
		if key.Value != spec.Type {
			faults = append(faults, source.Fault(key.Line, "%s: unknown key %q beside %s; it has its options below it", spec.Kind, key.Value, spec.Type))
		}
	}
	return faults
}

// registeredTraits derives the traits of a component from what it declares.
func (f *Factory) registeredTraits(definition component.Definition, spec ports.Spec, node *yaml.Node) ports.Traits {
	traits := ports.Traits{Uses: f.contents(node)}
	config := f.parse(definition, spec, node)
	declared := bridge.TraitsOf(definition, config)
	traits.Streams, traits.Gathers = declared.Streams, declared.Gathers
	traits.Answers, traits.Responds = definition.Spec.Capabilities.Replies, definition.Spec.Responds
	traits.OnlyResponds = traits.Responds && spec.Kind == profiler.KindProducer
	config.Walk(func(_ string, option component.Option, owner *component.Config) {
		if option.Type == component.TypeFile {
			traits.Uses += f.content(owner.String(option.Name), 1)
		}
	})
	traits.Forgets = definition.Spec.Capabilities.SenderWaits
	traits.Transient = spec.Kind == profiler.KindConsumer && !definition.Spec.Capabilities.Requeues && !traits.Forgets
	return traits
}
