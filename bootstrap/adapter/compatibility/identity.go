package compatibility

import (
	"slices"

	"gopkg.in/yaml.v3"
)

// addedLater is the column of the nodes that a row of the list later has added.
const addedLater = -1

// Identifying returns a component without the defaults that release 0.4.0 lacks. Recorded routes and keys contain digests of services,
// which neither an upgrade nor a higher level may change.
func Identifying(node *yaml.Node) *yaml.Node {
	if node == nil {
		return nil
	}
	if node.Column == addedLater { // it was a type without options, whose spelling is still in Value
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!null", Value: node.Value}
	}
	bare := *node
	bare.Content = nil
	for i, child := range node.Content {
		if node.Kind != yaml.MappingNode || node.Content[i-i%2].Column != addedLater {
			bare.Content = append(bare.Content, Identifying(child))
		}
	}
	return &bare
}

func (d Default) isLater() bool {
	return slices.ContainsFunc(later, func(row Default) bool { return row.Level == d.Level && row.Types == d.Types && row.Option == d.Option })
}
