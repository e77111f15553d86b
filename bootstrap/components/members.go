package components

import (
	"context"
	"errors"
	"iter"
	"strconv"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/bridge"
	"github.com/understudy-ha/understudy/plugins/component"
)

// A registered producer with Spec.HasMembers, such as all, has a list of producers in place of options. Each is checked and built like
// the producer of a workflow, so it can be of any type.

func (f *Factory) hasMembers(spec ports.Spec) bool {
	definition, _ := f.definition(spec)
	return definition.Spec.HasMembers
}

// members returns the producers in such a list. Their nodes are not resolved yet, like that of any Spec.
func (f *Factory) members(spec ports.Spec) (members []ports.Spec, faults []error) {
	source := f.source(spec.File)
	faults = keysBeside(source, spec, spec.Node)
	fault := func(line int, text string) {
		faults = append(faults, source.Fault(line, "producer %s: %s", spec.Type, text))
	}
	list := spec.Node
	for key, value := range document.Pairs(spec.Node) {
		if key.Value == spec.Type {
			list = value
		}
	}
	if list.Kind != yaml.SequenceNode || len(list.Content) == 0 {
		fault(list.Line, "want a list of producers, such as [{fs: {directory: out}}, {fs: {directory: copy}}]")
		return nil, faults
	}
	for i, item := range list.Content {
		if item.Kind != yaml.MappingNode || len(item.Content) != 2 {
			fault(item.Line, "want one producer here, such as fs: {directory: out}")
			continue
		}
		member, number := spec, "."+strconv.Itoa(i+1)
		member.ID, member.Path, member.Type, member.Node = spec.ID+number, spec.Path+number, item.Content[0].Value, item
		switch {
		case f.hasMembers(member):
			fault(item.Line, "cannot contain another "+member.Type+"; put its producers into the outer list")
		case f.Traits(member).Gathers > 0:
			fault(item.Line, "a producer in the list cannot have batching; give it a workflow of its own")
		default:
			members = append(members, member)
		}
	}
	return members, faults
}

// flatten replaces each producer that has members by these.
func (f *Factory) flatten(specs iter.Seq[ports.Spec]) (flat []ports.Spec) {
	for spec := range specs {
		if !f.hasMembers(spec) {
			flat = append(flat, spec)
			continue
		}
		members, _ := f.members(spec) // Check has reported the faults
		flat = append(flat, members...)
	}
	return flat
}

// owner builds a producer without its members.
func (f *Factory) owner(spec ports.Spec) (*bridge.Instance, []error) {
	definition, _ := f.definition(spec)
	built, err := bridge.Build(definition, component.Parse(nil, component.Node{Shape: component.ShapeMapping}, f.options.Dir), f.env(spec))
	return built, f.secrets.Errors(optionFaults(f.source(spec.File), "producer "+spec.Type, err, spec.Node.Line))
}

func (f *Factory) checkWithMembers(spec ports.Spec) []error {
	_, wrong := f.owner(spec)
	members, faults := f.members(spec)
	faults = append(faults, wrong...)
	for _, member := range members {
		faults = append(faults, f.Check(member)...)
	}
	return faults
}

func (f *Factory) traitsWithMembers(spec ports.Spec) ports.Traits {
	members, _ := f.members(spec) // Check has reported the faults
	definition, _ := f.definition(spec)
	traits := ports.Traits{Catches: true, Streams: true, OnlyResponds: true}
	traits.Answers, traits.Responds = definition.Spec.Capabilities.Replies, definition.Spec.Responds
	for _, member := range members {
		one := f.Traits(member)
		traits.Streams = traits.Streams && one.Streams
		traits.Responds, traits.OnlyResponds = traits.Responds || one.Responds, traits.OnlyResponds && one.OnlyResponds
		traits.Answers, traits.Catches, traits.Uses = traits.Answers || one.Answers, traits.Catches && one.Catches, traits.Uses+one.Uses
	}
	return traits
}

func (f *Factory) producerWithMembers(spec ports.Spec) (ports.Producer, error) {
	owner, wrong := f.owner(spec)
	specs, faults := f.members(spec)
	var members []bridge.Member
	for _, member := range specs {
		producer, err := f.Producer(member)
		if err != nil {
			faults = append(faults, err)
			continue
		}
		members = append(members, bridge.Member{Producer: producer, Type: typeOf(member)})
	}
	if faults = append(faults, wrong...); len(faults) == 0 {
		return owner.ProducerOf(members), nil
	}
	for _, member := range members {
		faults = append(faults, member.Close(context.Background()))
	}
	return nil, errors.Join(faults...)
}
