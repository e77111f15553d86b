package components

import (
	"context"
	"errors"
	"slices"

	"github.com/redpanda-data/benthos/v4/public/service"
	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos"
	"github.com/understudy-ha/understudy/bootstrap/components/bridge"
	"github.com/understudy-ha/understudy/bootstrap/components/document"
	"github.com/understudy-ha/understudy/bootstrap/components/fs/fileoutput"
	"github.com/understudy-ha/understudy/bootstrap/components/http/httpbenthos"
	"github.com/understudy-ha/understudy/bootstrap/components/http/httpclient"
	"github.com/understudy-ha/understudy/bootstrap/components/http/httpserver"
	"github.com/understudy-ha/understudy/bootstrap/components/processors"
	"github.com/understudy-ha/understudy/bootstrap/components/subflow"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/profiler"
)

// The HTTP components are in the registry, and Benthos has them too (package httpbenthos). Their options are checked by Benthos, because
// they may include its rate limits, batching and processors. A consumer or a producer that uses none of these runs without a stream.

// typeHTTP is the consumer, the service and the producer for HTTP. aliases has the names of the first and the last in Benthos.
const typeHTTP = "http"

var aliases = map[profiler.Kind]string{profiler.KindConsumer: "http_server", profiler.KindProducer: "http_client"}

func httpComponents() []component.Definition {
	return append(httpclient.Components(), httpserver.Definition(true))
}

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

// extend replaces some Benthos components with this project's.
func (f *Factory) extend(environment *service.Environment, env component.Env) error {
	return errors.Join(
		processors.Register(environment, f.options.Launcher),
		subflow.Register(environment),
		fileoutput.Register(environment),
		f.http.Register(environment, env, f.options.Memory))
}

var _ ports.MemoryUser = (*Factory)(nil)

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
	instance, err := f.direct(f.http.Server, spec, node)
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

// direct builds a component of an HTTP type if it can run without a stream. Otherwise it returns nil.
func (f *Factory) direct(of httpbenthos.Type, spec ports.Spec, node *yaml.Node) (*bridge.Instance, error) {
	options, alone := f.alone(node, of.Spec.Name, "rate_limit", "batching")
	if !alone {
		return nil, nil
	}
	instance, err := of.Parse(options, f.env(spec))
	if err != nil {
		return nil, f.source(spec.File).Fault(node.Line, "%s: %v", spec.Path, err)
	}
	return instance, nil
}

// httpTests returns a connection test for each HTTP client in a service or a producer.
func (f *Factory) httpTests(spec ports.Spec, node *yaml.Node) (tests []func(context.Context) error) {
	of := f.http.Service
	if spec.Kind == profiler.KindProducer {
		of = f.http.Client
	}
	for _, options := range benthos.OptionsOf(of.Spec.Name, node) {
		tests = append(tests, func(ctx context.Context) error {
			text, err := yaml.Marshal(options)
			if err != nil {
				return err
			}
			instance, err := of.Parse(string(text), f.env(spec))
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

// alone returns the options of a component as YAML if it is of this type and has nothing beside it, and none of the options that need
// Benthos's resources.
func (f *Factory) alone(node *yaml.Node, name string, without ...string) (options string, alone bool) {
	if node.Kind != yaml.MappingNode || len(node.Content) != 2 || node.Content[0].Value != name {
		return "", false
	}
	for key, value := range document.Pairs(node.Content[1]) {
		if set := value.Value != "" || len(value.Content) > 0; set && slices.Contains(without, key.Value) {
			return "", false
		}
	}
	text, err := yaml.Marshal(node.Content[1])
	return string(text), err == nil
}
