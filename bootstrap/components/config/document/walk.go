package document

import (
	"iter"
	"slices"

	"gopkg.in/yaml.v3"
)

// HasUserKeys reports whether the user chooses the keys inside an option, so that they name neither options nor components.
func HasUserKeys(option string) bool {
	return slices.Contains([]string{
		"headers", "fields", "metadata", "labels", "env", "tags", "extra_headers", "init_values", "pattern_definitions", "claims", "endpoint_params", "parameters",
	}, option)
}

// Within yields the keys and values of a component and of all components inside it, but not those below the keys in except.
func Within(node *yaml.Node, except ...string) iter.Seq2[*yaml.Node, *yaml.Node] {
	return func(yield func(key, value *yaml.Node) bool) { walk(node, except, yield) }
}

// walk returns false if yield has ended the iteration.
func walk(node *yaml.Node, except []string, yield func(key, value *yaml.Node) bool) bool {
	for key, value := range Pairs(node) {
		if !yield(key, value) || !HasUserKeys(key.Value) && !slices.Contains(except, key.Value) && !walk(value, except, yield) {
			return false
		}
	}
	return node == nil || node.Kind != yaml.SequenceNode || !slices.ContainsFunc(node.Content, func(item *yaml.Node) bool { return !walk(item, except, yield) })
}
