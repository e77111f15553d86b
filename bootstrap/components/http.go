package components

import (
	"context"
	"slices"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos"
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/profiler"
)

// typeHTTP is the consumer, the service and the producer for HTTP. aliases has the names of the first and the last in Benthos.
const typeHTTP = "http"

var aliases = map[profiler.Kind]string{profiler.KindConsumer: "http_server", profiler.KindProducer: "http_client"}

// typeOf is the type of a component as its resolved node has it.
func typeOf(spec ports.Spec) string {
	if alias := aliases[spec.Kind]; alias != "" && spec.Type == typeHTTP {
		return alias
	}
	return spec.Type
}

// resolve returns a component's node with its variables replaced, and the one name of its type.
func (f *Factory) resolve(spec ports.Spec) (*yaml.Node, []error) {
	node, faults := f.source(spec.File).Resolve(spec.Node)
	for key := range document.Pairs(node) {
		if key.Value == spec.Type {
			key.Value = typeOf(spec)
		}
	}
	if spec.Kind == profiler.KindProducer {
		renameOutputs("output", node)
	}
	return node, faults
}

// renameOutputs gives each producer http inside of other outputs its name in Benthos. node is the value of key.
func renameOutputs(key string, node *yaml.Node) {
	if node.Kind == yaml.SequenceNode {
		for _, item := range node.Content {
			renameOutputs(key, item)
		}
	}
	for name, value := range document.Pairs(node) {
		if name.Value == typeHTTP && slices.Contains([]string{"output", "outputs", "fallback", "reject_errored"}, key) {
			name.Value = aliases[profiler.KindProducer]
		} else if name.Value != "processors" && name.Value != aliases[profiler.KindProducer] {
			renameOutputs(name.Value, value)
		}
	}
}

// UseMemory lets the HTTP clients pass their OAuth 2 refresh tokens on to the next master.
func (f *Factory) UseMemory(memory *ports.Memory) {
	if memory == nil {
		f.clients.UseMirror(nil)
		return
	}
	f.clients.UseMirror(memory)
}

// input makes a consumer that Benthos describes.
func (f *Factory) input(spec ports.Spec, node *yaml.Node) (ports.Consumer, error) {
	if spec.Type == typeHTTP {
		unpack(node.Content[1])
	}
	named := spec.Type == typeHTTP && spec.MessageID == nil
	instance, err := f.direct(spec, node)
	switch {
	case err != nil:
		return nil, err
	case instance != nil:
		instance.Unnamed = !named
		return instance.Consumer(f.options.Memory), nil
	}
	consumer, err := benthos.NewConsumer(f.runtime, spec.Path, node)
	if err != nil || !named {
		return consumer, err
	}
	return benthos.Named{Consumer: consumer, Path: spec.Path}, nil
}

// httpTests returns a connection test for each HTTP client in a service or a producer.
func (f *Factory) httpTests(spec ports.Spec, node *yaml.Node) (tests []func(context.Context) error) {
	of, _ := f.wrappedType(ports.Spec{Kind: spec.Kind, Type: typeHTTP})
	for _, options := range benthos.OptionsOf(of.Spec.Name, node) {
		tests = append(tests, func(ctx context.Context) error {
			instance, err := of.Parse(options, f.env(spec))
			if err != nil {
				return err
			}
			return component.TestConnection(ctx, instance.Component)
		})
	}
	return tests
}

// unpack makes a consumer decompress requests by default, which Benthos's http_server does not.
func unpack(options *yaml.Node) {
	for key := range document.Pairs(options) {
		if key.Value == "decompress" {
			return
		}
	}
	if options.Kind == yaml.MappingNode {
		options.Content = append(options.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: "decompress"}, &yaml.Node{Kind: yaml.ScalarNode, Value: "true"})
	}
}
