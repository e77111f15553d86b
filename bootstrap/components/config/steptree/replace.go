package steptree

import (
	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
)

// Mock turns a service into a Bloblang mutation under the same identity, and returns what it was. It is for a tree of which nothing has
// been built yet, and which no other goroutine uses.
func (s *Step) Mock(mutation string) (original *Step) {
	original = new(*s)
	original.Node = new(*s.Node)
	text := func(value string) *yaml.Node {
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: value, Line: s.Node.Line}
	}
	s.Type, s.Options, s.Definition, s.Services = "mutation", text(mutation), nil, nil
	s.Node.Content = []*yaml.Node{text(s.Type), s.Options} // the steps around it contain this node
	if label := document.Value(original.Node, "label"); label != nil {
		s.Node.Content = append(s.Node.Content, text("label"), label)
	}
	return original
}

// Unchanged is the mutation that leaves a message as it is.
const Unchanged = "let unchanged = true"
