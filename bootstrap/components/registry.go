package components

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos/fileinput"
	_ "github.com/understudy-ha/understudy/bootstrap/components/benthos/methods" // registers Bloblang methods
	"github.com/understudy-ha/understudy/bootstrap/components/benthos/native"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos/processors"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos/sockets"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/amqp"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/cron"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpbenthos"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpfile"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httppoll"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/jetstream"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/kafka"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/mail"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/mllp"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/mqtt"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/pgcdc"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/queue"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/sql"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/subprocess"
	"github.com/understudy-ha/understudy/bootstrap/components/files/confine"
	"github.com/understudy-ha/understudy/bootstrap/components/files/fs"
	"github.com/understudy-ha/understudy/bootstrap/components/files/fs/fileoutput"
	"github.com/understudy-ha/understudy/bootstrap/components/files/ftp"
	"github.com/understudy-ha/understudy/bootstrap/components/files/s3"
	"github.com/understudy-ha/understudy/bootstrap/components/files/sftp"
	"github.com/understudy-ha/understudy/bootstrap/components/formats"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/avro"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/csv"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/edi"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/fixed"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/hl7"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/jolt"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/pgp"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/schema"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/xlsx"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml"
	"github.com/understudy-ha/understudy/bootstrap/components/steps/fanout"
	"github.com/understudy-ha/understudy/bootstrap/components/steps/javascript"
	"github.com/understudy-ha/understudy/bootstrap/components/steps/memorycache"
	"github.com/understudy-ha/understudy/bootstrap/components/steps/messageid"
	"github.com/understudy-ha/understudy/bootstrap/components/steps/nextnumber"
	"github.com/understudy-ha/understudy/bootstrap/components/steps/produce"
	"github.com/understudy-ha/understudy/bootstrap/components/steps/reply"
	"github.com/understudy-ha/understudy/bootstrap/components/steps/subflow"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/profiler"
)

// Builtin returns the definitions of the built-in components. To add one, add its package to bridged.
func Builtin() []component.Definition { return append(bridged(), nativeTypes(nil).Definitions()...) }

// bridged returns the built-in components that only run through package bridge, like those of users.
func bridged() []component.Definition {
	connectors := slices.Concat(
		amqp.Components(), cron.Components(), fs.Components(), ftp.Components(), httpfile.Components(), httppoll.Components(),
		jetstream.Components(), kafka.Components(), mail.Components(), mllp.Components(), mqtt.Components(), pgcdc.Components(),
		s3.Components(), sftp.Components(), sql.Components(),
	)
	services := slices.Concat(
		javascript.Components(), jolt.Components(), memorycache.Components(), messageid.Components(), nextnumber.Components(), pgp.Components(),
		reply.Components(), avro.Components(),
	)
	return append(slices.Concat(connectors, services, queue.Components()), produce.Definition(connectors), fanout.Definition())
}

// nativeTypes returns the built-in components that are also types of Benthos, because released adapter files use them inside its inputs,
// outputs and resources. memory may be nil.
func nativeTypes(memory *budget.Budget) native.Types {
	return slices.Concat(httpbenthos.Types(memory), native.Types{
		{Definition: subprocess.Consumer(), Traits: native.Traits{Reruns: true}, Needs: subprocess.Needs},
		{Definition: subprocess.Service(), Traits: native.Traits{Verdicts: true}, Needs: subprocess.Needs},
		{Definition: subprocess.Producer(), Needs: subprocess.Needs},
		{Definition: processors.Command(), Needs: processors.CommandNeeds},
		// Passing a line through the goroutines of a stream takes longer than writing it.
		{Definition: fileoutput.Definition(), Traits: native.Traits{IdleUntilWrite: true}, Direct: true, InTurn: true, Needs: fileoutput.Needs},
	}, native.TypesOf(slices.Concat(csv.Components(), edi.Components(), hl7.Components(), fixed.Components(), xlsx.Components(), formats.Components())...), xml.Types(), native.TypesOf(subflow.Definition()))
}

// extend replaces some of Benthos's own types with repaired ones.
func extend(environment *service.Environment) error {
	return errors.Join(csv.Register(environment), processors.Register(environment), confine.Register(environment), sockets.Register(environment),
		fileinput.Register(environment), schema.Register(environment))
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

// registry has the types that an adapter file can use. It is read-only after fill.
type registry struct {
	component.Registry
	native  native.Types
	global  globalTypes
	runtime *benthos.Runtime
	// external has the components that are not built in.
	external []component.Definition
	// builtin has the built-in components, also those that are replaced. builtinNames has their names, and those of the types of Benthos.
	builtin      []component.Definition
	builtinNames map[string]bool
	// benthosPlugins has the built-in components in whose place the program has registered a type with Benthos.
	benthosPlugins map[typeKey]bool
	// named has the result of names for each kind that was asked for.
	named sync.Map
}

// typeKey identifies a type.
type typeKey struct {
	kind component.Kind
	name string
}

// fill registers the components that are compiled into the program, those of extra, which may be nil, and the built-in ones that none of
// them replaces.
func (r *registry) fill(extra *component.Registry) (faults []error) {
	users := component.Default.Definitions()
	if extra != nil && extra != component.Default {
		users = slices.Concat(users, extra.Definitions())
	}
	for _, definition := range users {
		if spec := definition.Spec; slices.Contains(reservedTypes[spec.Kind], spec.Name) {
			faults = append(faults, fmt.Errorf("%s %q is registered, but that name is part of the syntax of an adapter file; rename it", spec.Kind, spec.Name))
		} else if err := r.Register(definition); err != nil {
			faults = append(faults, err)
		} else {
			r.external = append(r.external, definition)
		}
	}
	r.builtin, r.builtinNames, r.benthosPlugins = Builtin(), map[string]bool{}, map[typeKey]bool{}
	for _, names := range kinds {
		for _, name := range r.runtime.Names(names.benthos) {
			r.builtinNames[name] = true
		}
	}
	for _, definition := range r.builtin {
		spec := definition.Spec
		r.builtinNames[spec.Name] = true
		switch {
		case r.isExternal(&spec):
		case r.global.replace(&spec):
			r.benthosPlugins[typeKey{spec.Kind, spec.Name}] = true
		default:
			if err := r.Register(definition); err != nil {
				faults = append(faults, err)
			}
		}
	}
	return faults
}

// isExternal reports whether a type comes from a plugin, or from the user's own program.
func (r *registry) isExternal(spec *component.Spec) bool {
	return slices.ContainsFunc(r.external, func(d component.Definition) bool { return d.Spec.Kind == spec.Kind && d.Spec.Name == spec.Name })
}

// inBenthos reports whether Benthos has a registered type too.
func (r *registry) inBenthos(kind component.Kind, name string) bool {
	isNative := slices.ContainsFunc(r.native, func(t native.Type) bool { return t.Spec.Kind == kind && t.Registered().Spec.Name == name })
	return isNative && !r.isExternal(&component.Spec{Kind: kind, Name: name})
}

// unregistered returns the types that only Benthos has.
func (r *registry) unregistered(kind profiler.Kind) []string {
	return slices.DeleteFunc(r.runtime.Names(kinds[kind].benthos), func(name string) bool {
		_, isRegistered := r.Lookup(kinds[kind].public, name)
		return isRegistered
	})
}

// names returns all types of a kind. The caller must not change the result.
func (r *registry) names(kind profiler.Kind) []string {
	if known, found := r.named.Load(kind); found {
		return known.([]string)
	}
	names := r.unregistered(kind)
	for _, definition := range r.Definitions() {
		if definition.Spec.Kind == kinds[kind].public {
			names = append(names, definition.Spec.Name)
		}
	}
	r.named.Store(kind, names)
	return names
}

// definition is a steptree.Lookup.
func (r *registry) definition(kind profiler.Kind, name string) *component.Definition {
	if definition, found := r.Lookup(kinds[kind].public, name); found && !r.inBenthos(kinds[kind].public, name) {
		return &definition
	}
	return nil
}

func (r *registry) nativeType(spec ports.Spec) (native.Type, bool) {
	return r.native.Find(kinds[spec.Kind].public, typeOf(spec))
}
