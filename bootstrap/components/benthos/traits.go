package benthos

import (
	"slices"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/components/document"
)

// forgettingInputs are the inputs whose source hears how its message has ended, and has nothing left of it then.
var forgettingInputs = []string{"http_server"}

// transientInputs are all others: their source hears nothing. Benthos keeps what was given back to them in memory, as long as they are
// open. The last messages of a file are not even safe there. What inputs a dynamic one will have is not known.
var transientInputs = []string{
	"csv", "dynamic", "file", "generate", "http_client", "socket", "socket_server", "stdin", "subprocess", "websocket",
}

// Forgets says whether the source of an input, or of an input inside of it, is told of the end of its message, and cannot
// deliver it again.
func (r *Runtime) Forgets(node *yaml.Node) bool { return r.reads(node, forgettingInputs) }

// Transient says whether an input, or an input inside of it, may lose what is given back to it.
func (r *Runtime) Transient(node *yaml.Node) bool { return r.reads(node, transientInputs) }

// pushedInputs are the transient inputs that get messages from a sender.
var pushedInputs = []string{"dynamic", "http_client", "socket", "socket_server", "stdin", "websocket"}

// rereadingInputs are the inputs that begin at the top whenever they are opened.
var rereadingInputs = []string{"csv", "file", "subprocess"}

// Rereads returns the type of an input, or of an input inside of it, that gives the same again at each start; "" if there is none.
func (r *Runtime) Rereads(node *yaml.Node) string {
	for _, name := range rereadingInputs {
		if r.reads(node, []string{name}) {
			return name
		}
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

func (r *Runtime) reads(node *yaml.Node, types []string) bool {
	return r.uses(node, "processors", map[string]bool{}, func(key string) bool { return slices.Contains(types, key) })
}

// Answers says whether a processor or an output, or a component inside of it, answers a request.
func (r *Runtime) Answers(node *yaml.Node) bool { return r.Has(node, "sync_response") }

// Has says whether a component, or a component inside of it, is of a type, or has a list that is called so.
func (r *Runtime) Has(node *yaml.Node, name string) bool {
	return r.uses(node, "", map[string]bool{}, func(key string) bool { return key == name })
}

// uses looks for a type of component in a resolved node, but not below the key but, and in the resources that it names. seen
// are those that were looked at.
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
