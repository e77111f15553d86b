package components

import (
	"slices"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/plugins/component"
)

// sizeOptions are the options of consumers that bound the size of one message.
var sizeOptions = []string{"max-size", "max_size", "max_buffer", "max_buffer_size"}

const (
	// metadataRoom is about what the metadata of a message needs in the mirror.
	metadataRoom = 64 << 10
	// messageCopies is about how often a message is in memory on its way through the node and its mirror.
	messageCopies = 8
)

// maxContent is the size of the largest content that the mirror takes; 0 without a mirror.
func (f *Factory) maxContent() int64 { return max(f.options.MaxMirrored-metadataRoom, 0) }

// surveySizes warns of a consumer that accepts messages which this node cannot process.
func (f *Factory) surveySizes(source document.Source, spec ports.Spec, node *yaml.Node) (warnings []error) {
	sizes := statedSizes(node)
	definition, registered := f.definition(spec)
	if of, is := f.wrappedType(spec); is {
		definition, registered = of.Definition, true
	}
	if registered && len(sizes) == 0 {
		for _, option := range definition.Spec.Options {
			if bytes, valid := component.ParseSize(option.Default); valid && slices.Contains(sizeOptions, option.Name) {
				sizes = append(sizes, statedSize{option.Name, bytes, node.Line})
			}
		}
	}
	for _, size := range sizes {
		if limit := f.maxContent(); limit > 0 && size.bytes > limit {
			warnings = append(warnings, source.Fault(size.line, "consumer %s: %s is %d bytes, but the mirror takes messages of up to %d bytes "+
				"including metadata, so a larger message is never delivered; lower %[2]s to 63MiB (66060288), or run the node without a mirror",
				spec.Type, size.option, size.bytes, f.options.MaxMirrored))
		} else if memory := f.options.MemoryLimit; memory > 0 && size.bytes > memory/messageCopies {
			warnings = append(warnings, source.Fault(size.line, "consumer %s: %s is %d bytes, more than an eighth of the node's memory of %d "+
				"bytes, so one message can crash the node; lower %[2]s, or give the node more memory", spec.Type, size.option, size.bytes, memory))
		}
	}
	return warnings
}

// statedSize is one of sizeOptions in a file.
type statedSize struct {
	option string
	bytes  int64
	line   int
}

// statedSizes finds sizeOptions at any depth of a component.
func statedSizes(node *yaml.Node) (found []statedSize) {
	for key, value := range document.Pairs(node) {
		if bytes, valid := component.ParseSize(value.Value); valid && slices.Contains(sizeOptions, key.Value) {
			found = append(found, statedSize{key.Value, bytes, key.Line})
		}
	}
	for _, child := range node.Content {
		found = append(found, statedSizes(child)...)
	}
	return found
}
