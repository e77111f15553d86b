package components

import (
	"errors"
	"slices"

	"github.com/redpanda-data/benthos/v4/public/service"
	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos/processors"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos/wrapped"
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/http/httpbenthos"
	"github.com/understudy-ha/understudy/bootstrap/components/connectors/subprocess"
	"github.com/understudy-ha/understudy/bootstrap/components/files/confine"
	"github.com/understudy-ha/understudy/bootstrap/components/files/fs/fileoutput"
	"github.com/understudy-ha/understudy/bootstrap/components/formats"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/csv"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
	"github.com/understudy-ha/understudy/bootstrap/components/steps/subflow"
	"github.com/understudy-ha/understudy/plugins/component"
)

// This file lists what this project adds to Benthos. Released adapter files use these names inside its components, so Benthos checks
// their options.

// wrappedTypes returns the registered components that run through package bridge inside of Benthos. memory may be nil.
func wrappedTypes(memory *budget.Budget) wrapped.Types {
	return append(httpbenthos.Types(memory),
		wrapped.Type{Definition: subprocess.Consumer(), Traits: wrapped.Traits{Reruns: true}},
		wrapped.Type{Definition: subprocess.Service(), Traits: wrapped.Traits{Verdicts: true}},
		wrapped.Type{Definition: subprocess.Producer()},
		// Passing a line through the goroutines of a stream takes longer than writing it.
		wrapped.Type{Definition: fileoutput.Definition(), Traits: wrapped.Traits{IdleUntilWrite: true}, Direct: true, InTurn: true},
	)
}

// nativeServices returns the registered services that run as processors; see package native.
func nativeServices() []component.Definition {
	return append(slices.Concat(csv.Components(), formats.Components(), xml.Components()), processors.Command(), subflow.Definition())
}

// extend replaces some of Benthos's own types with repaired ones.
func extend(environment *service.Environment) error {
	return errors.Join(csv.Register(environment), processors.Register(environment), confine.Register(environment))
}

// inBenthos reports whether Benthos has a registered type too.
func (f *Factory) inBenthos(kind component.Kind, name string) bool {
	return slices.ContainsFunc(f.shared, func(d component.Definition) bool { return d.Spec.Kind == kind && d.Spec.Name == name })
}

// wrappedType returns the type of a component if it is a wrapped one.
func (f *Factory) wrappedType(spec ports.Spec) (wrapped.Type, bool) {
	return f.wrapped.Find(kinds[spec.Kind].public, typeOf(spec))
}

// direct builds a wrapped consumer or producer if it can run without a stream: it has nothing beside it, and none of the options that
// Benthos implements. Otherwise it returns nil.
func (f *Factory) direct(spec ports.Spec, node *yaml.Node) (*bridge.Instance, error) {
	of, _ := f.wrappedType(spec)
	if !of.Direct || node.Kind != yaml.MappingNode || len(node.Content) != 2 || node.Content[0].Value != of.Spec.Name {
		return nil, nil
	}
	for key, value := range document.Pairs(node.Content[1]) {
		own := slices.ContainsFunc(of.Spec.Options, func(option component.Option) bool { return option.Name == key.Value })
		if !own && (value.Value != "" || len(value.Content) > 0) {
			return nil, nil
		}
	}
	instance, err := of.Parse(node.Content[1], f.env(spec))
	if err != nil {
		return nil, f.source(spec.File).Fault(node.Line, "%s: %v", spec.Path, err)
	}
	return instance, nil
}
