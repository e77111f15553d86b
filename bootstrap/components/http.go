package components

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/service"
	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos"
	"github.com/understudy-ha/understudy/bootstrap/components/document"
	"github.com/understudy-ha/understudy/bootstrap/components/fs/fileoutput"
	"github.com/understudy-ha/understudy/bootstrap/components/http/httpclient"
	"github.com/understudy-ha/understudy/bootstrap/components/http/httpserver"
	"github.com/understudy-ha/understudy/bootstrap/components/processors"
	"github.com/understudy-ha/understudy/profiler"
)

// typeHTTP is the consumer, the service and the producer for HTTP. The service is called so by Benthos, too; the other two are also
// known by the names that aliases has.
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
	return node, faults
}

// extend puts components of ours in the place of Benthos's.
func (f *Factory) extend(environment *service.Environment, files fs.FS) error {
	return errors.Join(
		processors.Register(environment, f.options.Launcher),
		fileoutput.Register(environment),
		httpclient.Register(environment, files, f.clients, f.options.Logger),
		httpserver.Register(environment, f.mux, f.options.Memory, f.options.Logger))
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
	consumer, err := f.unnamedInput(spec, node)
	if err != nil || spec.Type != typeHTTP || spec.MessageID != nil {
		return consumer, err
	}
	return httpserver.Named{Consumer: consumer, Path: spec.Path}, nil
}

func (f *Factory) unnamedInput(spec ports.Spec, node *yaml.Node) (ports.Consumer, error) {
	options, alone := f.alone(node, "http_server", "rate_limit")
	if !alone {
		return benthos.NewConsumer(f.runtime, spec.Path, node)
	}
	consumer, err := httpserver.NewConsumer(spec.Path, options, f.mux, f.options.Memory, f.options.Logger)
	if err != nil {
		return nil, f.source(spec.File).Fault(node.Line, "%s: %v", spec.Path, err)
	}
	return consumer, nil
}

// unpack has a consumer take compressed content by default, which its name in Benthos leaves to the workflow.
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
	f.locate(node.Content[1])
	text, err := yaml.Marshal(node.Content[1])
	return string(text), err == nil
}

// locate makes the names of files absolute.
func (f *Factory) locate(node *yaml.Node) {
	for key, value := range document.Pairs(node) {
		if f.options.Dir != "" && strings.HasSuffix(key.Value, "_file") && value.Value != "" && !filepath.IsAbs(value.Value) {
			value.Value = filepath.Join(f.options.Dir, value.Value)
		}
	}
	for _, child := range node.Content {
		f.locate(child)
	}
}
