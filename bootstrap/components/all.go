package components

import (
	"context"
	"errors"
	"iter"
	"strconv"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/document"
	"github.com/understudy-ha/understudy/bootstrap/components/fanout"
	"github.com/understudy-ha/understudy/profiler"
)

// typeAll is the producer that gives each message to a list of producers.
const typeAll = "all"

func isAll(spec ports.Spec) bool { return spec.Kind == profiler.KindProducer && spec.Type == typeAll }

// members returns the producers in the list of an all. Their nodes are not resolved yet, like that of any Spec.
func (f *Factory) members(spec ports.Spec) (members []ports.Spec, faults []error) {
	source := f.source(spec.File)
	faults = keysBeside(source, spec, spec.Node)
	list := spec.Node
	for key, value := range document.Pairs(spec.Node) {
		if key.Value == typeAll {
			list = value
		}
	}
	if list.Kind != yaml.SequenceNode || len(list.Content) == 0 {
		return nil, append(faults, source.Fault(list.Line, "producer all: want a list of producers, such as [{fs: {directory: out}}, {fs: {directory: copy}}]"))
	}
	for i, item := range list.Content {
		if item.Kind != yaml.MappingNode || len(item.Content) != 2 {
			faults = append(faults, source.Fault(item.Line, "producer all: want one producer here, such as fs: {directory: out}"))
			continue
		}
		member, number := spec, "."+strconv.Itoa(i+1)
		member.ID, member.Path, member.Type, member.Node = spec.ID+number, spec.Path+number, item.Content[0].Value, item
		switch {
		case isAll(member):
			faults = append(faults, source.Fault(item.Line, "producer all: cannot contain another all; put its producers into the outer list"))
		case f.Traits(member).Gathers > 0:
			faults = append(faults, source.Fault(item.Line, "producer all: a producer in the list cannot have batching; give it a workflow of its own"))
		default:
			members = append(members, member)
		}
	}
	return members, faults
}

// flatten replaces each all by its members.
func (f *Factory) flatten(specs iter.Seq[ports.Spec]) (flat []ports.Spec) {
	for spec := range specs {
		if !isAll(spec) {
			flat = append(flat, spec)
			continue
		}
		members, _ := f.members(spec) // Check has reported the faults
		flat = append(flat, members...)
	}
	return flat
}

func (f *Factory) checkAll(spec ports.Spec) []error {
	members, faults := f.members(spec)
	for _, member := range members {
		faults = append(faults, f.Check(member)...)
	}
	return faults
}

func (f *Factory) traitsOfAll(spec ports.Spec) ports.Traits {
	members, _ := f.members(spec) // Check has reported the faults
	traits := ports.Traits{Catches: true, Streams: true, OnlyResponds: true}
	for _, member := range members {
		one := f.Traits(member)
		traits.Streams = traits.Streams && one.Streams
		traits.Responds, traits.OnlyResponds = traits.Responds || one.Responds, traits.OnlyResponds && one.OnlyResponds
		traits.Answers, traits.Catches, traits.Uses = traits.Answers || one.Answers, traits.Catches && one.Catches, traits.Uses+one.Uses
	}
	return traits
}

func (f *Factory) producerOfAll(spec ports.Spec) (ports.Producer, error) {
	specs, faults := f.members(spec)
	var members []fanout.Member
	for _, member := range specs {
		producer, err := f.Producer(member)
		if err != nil {
			faults = append(faults, err)
			continue
		}
		members = append(members, fanout.Member{Producer: producer, Type: typeOf(member)})
	}
	all := fanout.New(members)
	if len(faults) > 0 {
		return nil, errors.Join(append(faults, all.Close(context.Background()))...)
	}
	return all, nil
}
