package compatibility

import (
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

// Facts describe a node and one of its workflows, as far as they determine whether an old behaviour concerns them. In doubt it does.
type Facts struct {
	// Election, Quorum, Keyed and Plugins are set if the node has an election, voters, a cluster key and any plugin.
	Election, Quorum, Keyed, Plugins bool
	// WaitsForStandby is the property cachesync.alone=wait.
	WaitsForStandby bool
	// FormerKeys is set if the cluster still has the keys of a release up to 0.3.0.
	FormerKeys bool

	// Variables is set if the adapter file has files of variables, and Imported if import has written it.
	Variables, Imported bool

	// Components are the configurations that the workflow may use. For a behaviour of the adapter, they are those of all workflows.
	Components []*yaml.Node
	// Processes is set if the workflow has services or processors, and Calculates if it has Bloblang that calculates or counts.
	Processes, Calculates bool
	// PassesErrors is the setting on-error: pass, and AllNodes the setting nodes: all.
	PassesErrors, AllNodes bool
	// SetsWindow and SetsRestart are set if the workflow has the settings window and restart.
	SetsWindow, SetsRestart bool
}

// uses accepts a workflow that has a component or an option with one of these names.
func uses(names ...string) func(Facts) bool {
	return func(f Facts) bool {
		return anyNode(f.Components, func(node *yaml.Node) bool {
			return slices.ContainsFunc(names, func(name string) bool { return valueOf(node, name) != nil })
		})
	}
}

// mentions accepts a workflow that has a text anywhere in its components.
func mentions(text string) func(Facts) bool {
	return func(f Facts) bool {
		return anyNode(f.Components, func(node *yaml.Node) bool { return strings.Contains(node.Value, text) })
	}
}

// anyNode reports whether accepts returns true for one of the nodes, or for a node inside them.
func anyNode(nodes []*yaml.Node, accepts func(*yaml.Node) bool) bool {
	return slices.ContainsFunc(nodes, func(node *yaml.Node) bool { return accepts(node) || anyNode(node.Content, accepts) })
}
