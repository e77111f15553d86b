package benthos

import (
	"iter"
	"slices"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Forgets reports whether the source of an input, or of a nested input, is acknowledged at the end of a message and cannot redeliver it.
func (r *Runtime) Forgets(node *yaml.Node) bool {
	return r.uses(node, "processors", map[string]bool{}, func(key string) bool {
		return r.declared(component.KindConsumer, key).Capabilities.SenderWaits
	})
}

// Transient reports whether an input, or a nested input, may lose a message that is returned to it.
func (r *Runtime) Transient(node *yaml.Node) bool { return r.reads(node, losesReturned) }

// Rereads returns the type of an input, or of an input inside of it, that gives the same messages again at each start; "" if there is
// none.
func (r *Runtime) Rereads(node *yaml.Node) string {
	var name string
	if r.uses(node, "processors", map[string]bool{}, func(key string) bool {
		name = key
		return r.is(rereadsSource)(key)
	}) {
		return name
	}
	if hasCount(node) {
		return "generate with a count"
	}
	return ""
}

func hasCount(node *yaml.Node) bool {
	for key, value := range within(node) {
		for option, count := range document.Pairs(value) {
			if key.Value == "generate" && option.Value == "count" && count.Value != "0" {
				return true
			}
		}
	}
	return false
}

func (r *Runtime) reads(node *yaml.Node, t trait) bool {
	return r.uses(node, "processors", map[string]bool{}, r.is(t))
}

// Answers reports whether a processor or an output, or a component inside of it, answers a request.
func (r *Runtime) Answers(node *yaml.Node) bool {
	return r.uses(node, "", map[string]bool{}, r.is(answersSender)) || slices.ContainsFunc(r.WithResources(node), propagates)
}

func propagates(node *yaml.Node) (enabled bool) {
	for key, value := range within(node) {
		if key.Value == "propagate_response" && value.Decode(&enabled) == nil && enabled {
			return true
		}
	}
	return false
}

// Has reports whether a component, or a component inside of it, is of a type, or has a list that is called so.
func (r *Runtime) Has(node *yaml.Node, name string) bool {
	return r.uses(node, "", map[string]bool{}, func(key string) bool { return key == name })
}

// uses reports whether a resolved node, or a resource that it names, has a key for which is returns true. It does not look below the
// key except. seen has the resources that were visited.
func (r *Runtime) uses(node *yaml.Node, except string, seen map[string]bool, is func(key string) bool) bool {
	for key, value := range document.Pairs(node) {
		switch {
		case is(key.Value):
			return true
		case key.Value == "resource" && value.Kind == yaml.ScalarNode && !seen[value.Value]:
			seen[value.Value] = true
			for _, res := range r.resources() {
				if res.label == value.Value && r.uses(res.node, except, seen, is) {
					return true
				}
			}
		case key.Value == except, slices.Contains(freeKeys, key.Value): // free keys have keys that users choose
		case r.uses(value, except, seen, is):
			return true
		}
	}
	if node != nil && node.Kind == yaml.SequenceNode {
		for _, child := range node.Content {
			if r.uses(child, except, seen, is) {
				return true
			}
		}
	}
	return false
}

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
