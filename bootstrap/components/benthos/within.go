package benthos

import (
	"iter"
	"slices"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
)

// freeKeys have mappings whose keys the user chooses.
var freeKeys = []string{"headers", "fields", "metadata", "labels", "env", "tags", "extra_headers", "init_values", "pattern_definitions", "claims", "endpoint_params"}

// within yields the keys and values of a component, and of all components inside of it.
func within(node *yaml.Node) iter.Seq2[*yaml.Node, *yaml.Node] {
	return func(yield func(key, value *yaml.Node) bool) { walk(node, yield) }
}

// OptionsOf returns the options of each component of this type in a resolved node.
func OptionsOf(name string, node *yaml.Node) (options []*yaml.Node) {
	for key, value := range within(node) {
		if key.Value == name && value.Kind == yaml.MappingNode {
			options = append(options, value)
		}
	}
	return options
}

// walk returns false if yield has ended the iteration.
func walk(node *yaml.Node, yield func(key, value *yaml.Node) bool) bool {
	for key, value := range document.Pairs(node) {
		if !yield(key, value) || !slices.Contains(freeKeys, key.Value) && !walk(value, yield) {
			return false
		}
	}
	if node != nil && node.Kind == yaml.SequenceNode {
		for _, child := range node.Content {
			if !walk(child, yield) {
				return false
			}
		}
	}
	return true
}
