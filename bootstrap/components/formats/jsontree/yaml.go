package jsontree

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
)

// ParseYAML reads one YAML document. It refuses what JSON cannot express in exactly one way: aliases, and numbers such as 010 or .inf.
func ParseYAML(text []byte) (any, error) {
	if err := budget.CheckYAML(text); err != nil {
		return nil, err
	}
	var document, more yaml.Node
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	if err := decoder.Decode(&document); err != nil {
		return nil, fmt.Errorf("invalid YAML: %w", err)
	}
	if err := decoder.Decode(&more); !errors.Is(err, io.EOF) {
		return nil, errors.New("invalid YAML: there is more content after the document")
	}
	return fromYAML(document.Content[0])
}

func fromYAML(node *yaml.Node) (value any, err error) {
	children := make([]any, len(node.Content))
	for i, child := range node.Content {
		if children[i], err = fromYAML(child); err != nil {
			return nil, err
		}
	}
	switch tag := node.ShortTag(); {
	case node.Kind == yaml.AliasNode:
		return nil, fmt.Errorf("YAML line %d: aliases are not supported; write the value out", node.Line)
	case node.Kind == yaml.SequenceNode:
		return &Array{Items: children}, nil
	case node.Kind == yaml.MappingNode:
		object := &Object{}
		for i := 0; i < len(children); i += 2 {
			if node.Content[i].Kind != yaml.ScalarNode {
				return nil, fmt.Errorf("YAML line %d: a key must be a scalar", node.Content[i].Line)
			}
			object.Set(node.Content[i].Value, children[i+1])
		}
		return object, nil
	case tag == "!!null", tag == "!!bool":
		err = node.Decode(&value)
		return value, err
	case tag == "!!int", tag == "!!float":
		if !decimal.MatchString(node.Value) {
			return nil, fmt.Errorf("YAML line %d: %.40s is not a JSON number; quote it, or write it in decimal digits", node.Line, node.Value)
		}
		return json.Number(node.Value), nil
	}
	return node.Value, nil
}
