package component

import (
	"errors"
	"fmt"
	"slices"

	"gopkg.in/yaml.v3"
)

// Shape is the form of a [Node].
type Shape string

// The shapes. The zero value is null.
const (
	ShapeNull    Shape = ""
	ShapeScalar  Shape = "scalar"
	ShapeList    Shape = "list"
	ShapeMapping Shape = "mapping"
)

// Node is a value in the adapter file with its position. Variables and aliases have been resolved. It can be encoded as JSON.
type Node struct {
	Shape Shape `json:"shape,omitempty"`
	// Line counts from 1; 0 means unknown.
	Line int `json:"line,omitempty"`
	// Text is the value of a scalar.
	Text string `json:"text,omitempty"`
	// Typed is set for a scalar that YAML reads as a number or a bool.
	Typed bool `json:"typed,omitempty"`
	// Items are the elements of a list, or the values of a mapping.
	Items []Node `json:"items,omitempty"`
	// Key and KeyLine are set for a value of a mapping.
	Key     string `json:"key,omitempty"`
	KeyLine int    `json:"keyLine,omitempty"`
}

// ParseYAML reads options from a text such as "{directory: in}". It is meant for tests, and does not resolve variables or aliases.
func ParseYAML(text string) (Node, error) {
	var document yaml.Node
	if err := yaml.Unmarshal([]byte(text), &document); err != nil {
		return Node{}, fmt.Errorf("options: %w", err)
	}
	if len(document.Content) == 0 {
		return Node{}, errors.New("options: the text is empty; write {} for no options")
	}
	return FromYAML(document.Content[0]), nil
}

// FromYAML converts a YAML node. An alias becomes null.
func FromYAML(from *yaml.Node) Node {
	node := Node{Line: from.Line}
	switch {
	case from.Kind == yaml.MappingNode:
		node.Shape = ShapeMapping
		for i := 0; i+1 < len(from.Content); i += 2 {
			value := FromYAML(from.Content[i+1])
			value.Key, value.KeyLine = from.Content[i].Value, from.Content[i].Line
			node.Items = append(node.Items, value)
		}
	case from.Kind == yaml.SequenceNode:
		node.Shape = ShapeList
		for _, item := range from.Content {
			node.Items = append(node.Items, FromYAML(item))
		}
	case from.Kind == yaml.ScalarNode && from.ShortTag() != "!!null":
		node.Shape, node.Text = ShapeScalar, from.Value
		node.Typed = slices.Contains([]string{"!!int", "!!float", "!!bool"}, from.ShortTag())
	}
	return node
}

// Value returns the node as nil, a string, a number, a bool, or []any and map[string]any of these.
func (n Node) Value() (value any) {
	switch n.Shape {
	case ShapeMapping:
		values := make(map[string]any, len(n.Items))
		for _, item := range n.Items {
			values[item.Key] = item.Value()
		}
		return values
	case ShapeList:
		values := make([]any, len(n.Items))
		for i, item := range n.Items {
			values[i] = item.Value()
		}
		return values
	case ShapeScalar:
		if !n.Typed || yaml.Unmarshal([]byte(n.Text), &value) != nil {
			return n.Text
		}
	}
	return value
}

// get returns a value of a mapping.
func (n Node) get(key string) (Node, bool) {
	for _, item := range n.Items {
		if n.Shape == ShapeMapping && item.Key == key {
			return item, true
		}
	}
	return Node{}, false
}
