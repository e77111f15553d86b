package benthos

import (
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

// mappings are the processors that do nothing but run Bloblang.
var mappings = []string{"mapping", "mutation", "bloblang"}

// processorWrites returns how a processor may change the content that it reads.
func processorWrites(node *yaml.Node) message.Writes {
	if !onlyMaps(node) {
		return message.WritesAnywhere
	}
	return outputWrites(node)
}

// onlyMaps reports whether a processor runs Bloblang and nothing else.
func onlyMaps(node *yaml.Node) bool { return slices.Contains(mappings, onlyKey(node)) }

// isMapping reports whether a processor is Benthos's mapping, which makes new messages (processor_mapping.go, v4.60.0).
func isMapping(node *yaml.Node) bool { return onlyKey(node) == "mapping" }

// onlyKey returns the type of a component that has no other key, such as a label; else "".
func onlyKey(node *yaml.Node) string {
	if node.Kind != yaml.MappingNode || len(node.Content) != 2 {
		return ""
	}
	return node.Content[0].Value
}

// processorKeys are the keys below which an output can have processors.
var processorKeys = []string{"processors", "resource", "dynamic"}

// mutatingWords occur in every Bloblang text that may change what it reads, or may run another text that does.
var mutatingWords = []string{"merge", "assign", "bloblang", "import", "from"}

// outputWrites returns how an output may change the content that it reads. Outputs of Benthos only do so through their processors and
// expressions.
func outputWrites(node *yaml.Node) message.Writes {
	writes := message.WritesNowhere
	switch {
	case node.Kind == yaml.AliasNode, slices.Contains(processorKeys, node.Value):
		return message.WritesAnywhere
	case slices.ContainsFunc(mutatingWords, func(word string) bool { return strings.Contains(node.Value, word) }):
		writes = message.WritesInside
	}
	for _, child := range node.Content {
		writes = min(writes, outputWrites(child))
	}
	return writes
}
