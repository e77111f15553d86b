// Package nested runs registered services inside processors of Benthos, such as branch, switch and try.
//
// Find replaces each such service in the configuration of a step by a placeholder, which Benthos builds like any processor. Step owns the
// services, and passes them to the placeholders in the context of each call.
//
// A service that is not pure gets a key for each part, made of the message id, the service's position in the step and the part's index in
// the step's input. These are the same in every attempt, whichever other parts take the same route. Two parts that were made of one input
// part have no such identity, so the service refuses them.
package nested

import (
	"slices"
	"strconv"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
)

// Site is the place of a registered service in a configuration.
type Site struct {
	Type string
	// Node is the service's configuration without its label.
	Node *yaml.Node
	// Loop is the type of a processor around the service that may call it repeatedly for one part, or "".
	Loop string
}

// Layout is a configuration that has been separated from its registered services.
type Layout struct {
	// Sites are in the order of the file.
	Sites []Site
	// Running has a placeholder for each site. Checked has a noop there, because the linter does not accept placeholders.
	Running, Checked *yaml.Node
}

// Find separates a resolved configuration from the services for which registered returns true. It does not change node.
func Find(node *yaml.Node, registered func(name string) bool) Layout {
	running := finder{registered: registered, replacement: func(index int) []*yaml.Node {
		return []*yaml.Node{{Kind: yaml.ScalarNode, Value: Placeholder}, {Kind: yaml.ScalarNode, Tag: "!!int", Value: strconv.Itoa(index)}}
	}}
	replaced := running.copy("", node, "")
	if len(running.sites) == 0 {
		return Layout{Running: node, Checked: node}
	}
	checked := finder{registered: registered, replacement: func(int) []*yaml.Node {
		return []*yaml.Node{{Kind: yaml.ScalarNode, Value: "noop"}, {Kind: yaml.MappingNode}}
	}}
	return Layout{Sites: running.sites, Running: replaced, Checked: checked.copy("", node, "")}
}

var (
	// processorLists are the keys under which Benthos has a list of processors.
	processorLists = []string{"processors", "try", "catch", "for_each", "processor_resources"}
	loops          = []string{"while", "retry"}
)

type finder struct {
	registered func(name string) bool
	// replacement returns the key and the value that replace a site.
	replacement func(index int) []*yaml.Node
	sites       []Site
}

// copy returns the value of a key with its sites replaced.
func (f *finder) copy(key string, node *yaml.Node, loop string) *yaml.Node {
	out := *node
	out.Content = slices.Clone(node.Content)
	for i, child := range node.Content {
		switch {
		case node.Kind == yaml.SequenceNode && slices.Contains(processorLists, key):
			out.Content[i] = f.processor(child, loop)
		case node.Kind == yaml.SequenceNode:
			out.Content[i] = f.copy("", child, loop)
		case i%2 == 1:
			name, inner := node.Content[i-1].Value, loop
			if key != "branches" && slices.Contains(loops, name) { // the user names the branches of a workflow
				inner = name
			}
			out.Content[i] = f.copy(name, child, inner)
		}
	}
	return &out
}

func (f *finder) processor(node *yaml.Node, loop string) *yaml.Node {
	site, out := Site{Node: &yaml.Node{Kind: yaml.MappingNode, Line: node.Line}, Loop: loop}, *node
	out.Content = nil
	for key, value := range document.Pairs(node) {
		if key.Value == "label" {
			out.Content = append(out.Content, key, value)
			continue
		}
		if site.Node.Content = append(site.Node.Content, key, value); site.Type == "" && f.registered(key.Value) {
			site.Type = key.Value
		}
	}
	if site.Type == "" {
		return f.copy("", node, loop)
	}
	out.Content = append(f.replacement(len(f.sites)), out.Content...)
	f.sites = append(f.sites, site)
	return &out
}
