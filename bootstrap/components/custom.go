package components

import (
	"slices"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	adapterfile "github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos/native"
	"github.com/understudy-ha/understudy/bootstrap/components/config/steptree"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/profiler"
)

// This file lets a user's component take the place of a built-in one of the same kind and name, so that a new built-in component changes
// no existing file.

// reservedTypes are those that the reader of the file or the engine interprets itself. The list must not grow.
var reservedTypes = map[component.Kind][]string{
	component.KindConsumer: {"http", "http_client", "http_server", "resource"},
	component.KindService:  {"catch", "for_each", "group_by", "http", "log", "mapping", "mutation", "noop", "processors", "resource", "switch", "try"},
	component.KindProducer: {"fallback", "http", "http_client", "reject_errored", "resource", "switch"},
}

// replacedTypes are the native types that Benthos has itself, in the same kinds.
var replacedTypes = []string{"command", "file", "http", "http_client", "http_server", "subprocess"}

// globalTypes has the types that are registered globally with Benthos. The value is false for replacedTypes.
type globalTypes map[typeKey]bool

func findGlobalTypes() globalTypes {
	found := globalTypes{}
	for _, names := range kinds {
		for _, name := range benthos.GlobalNames(names.benthos) {
			found[typeKey{names.public, name}] = !slices.Contains(replacedTypes, name)
		}
	}
	return found
}

// replace reports whether the program has added a type to Benthos under the name of a built-in component.
func (g globalTypes) replace(builtin *component.Spec) bool {
	return g[typeKey{builtin.Kind, builtin.Name}]
}

// newRegistry leaves out the native types that would replace such a type in the environment of the file. fill completes the registry.
func newRegistry(memory *budget.Budget) *registry {
	global := findGlobalTypes()
	return &registry{global: global, native: slices.DeleteFunc(nativeTypes(memory), func(t native.Type) bool { return global.replace(&t.Spec) })}
}

// markCustom marks the steps whose type is the user's, and has the name of a built-in type of any kind.
func (r *registry) markCustom(root *steptree.Step) {
	for s := range root.All {
		isUsers := s.Definition != nil && r.isExternal(&s.Definition.Spec)
		if isUsers && r.builtinNames[s.Type] || s.Definition == nil && r.benthosPlugins[typeKey{kinds[s.Kind].public, s.Type}] {
			s.MarkCustom()
		}
	}
}

// typeOfExternal returns the type that the steps of a user's component have after markCustom.
func (r *registry) typeOfExternal(name string) string {
	if r.builtinNames[name] {
		return steptree.CustomType(name)
	}
	return name
}

// refuseHidden returns a visitor for a configuration of Benthos. It reports a user's consumer or producer in whose place Benthos would run
// its own type of that name.
func (a *analyzer) refuseHidden(file string, faults *[]error) adapterfile.Visitor {
	return func(kind profiler.Kind, name string, options *yaml.Node) {
		isUsers := kind != profiler.KindService && a.types.isExternal(&component.Spec{Kind: kinds[kind].public, Name: name})
		if isUsers && slices.Contains(a.runtime.Names(kinds[kind].benthos), name) {
			*faults = append(*faults, a.source(file).Fault(options.Line, "the custom %s %s cannot be inside a component of Benthos or a resource; "+
				"move it to the workflow, or register it under another name to use the built-in one here", kind, name))
		}
	}
}
