package compatibility

import (
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

// facts determine whether an old behaviour concerns a workflow or a node. In doubt it does. For a behaviour of the adapter or the cluster,
// Components are those of all workflows.
type facts struct {
	NodeFacts
	WorkflowFacts
}

// NodeFacts describe a node and its adapter file.
type NodeFacts struct {
	// Election, Quorum, Keyed and Plugins are set if the node has an election, voters, a cluster key and any plugin.
	Election, Quorum, Keyed, Plugins bool
	// WaitsForStandby is the property cachesync.alone=wait.
	WaitsForStandby bool
	// FormerKeys is set if the cluster still has the keys of a release up to 0.3.0.
	FormerKeys bool
	// Variables is set if the adapter file has files of variables, and Imported if import has written it.
	Variables, Imported bool
}

// WorkflowFacts describe a workflow.
type WorkflowFacts struct {
	ID string
	// Gains are the defaults that only the newest level gives the workflow, and Loses those that only its own level gives it.
	Gains, Loses []string
	// Components are the configurations that the workflow may use.
	Components []*yaml.Node
	// Services is set if the workflow has services, and Calculates if it has Bloblang that calculates or counts.
	Services, Calculates bool
	// PassesErrors is the setting on-error: pass, and AllNodes the setting nodes: all.
	PassesErrors, AllNodes bool
	// TakesRequests is set if the consumer is an HTTP server, or contains one.
	TakesRequests bool
	// Expects is set if the workflow has the setting health.expect.
	Expects bool
	// SetsWindow, SetsRestart, SetsRemember and SetsChanges are set if the workflow has the settings window, restart, remember and changes.
	SetsWindow, SetsRestart, SetsRemember, SetsChanges bool
}

// processes accepts a workflow with services or processors.
func processes(f facts) bool { return f.Services || uses("processors")(f) }

// uses accepts a workflow that has a component or an option with one of these names.
func uses(names ...string) func(facts) bool {
	return func(f facts) bool {
		return anyNode(f.Components, func(node *yaml.Node) bool {
			return slices.ContainsFunc(names, func(name string) bool { return valueOf(node, name) != nil })
		})
	}
}

// callsHTTP accepts a workflow with an HTTP client. The consumer http has no url.
func callsHTTP(f facts) bool {
	return anyNode(f.Components, func(node *yaml.Node) bool {
		return slices.ContainsFunc([]string{"http", "http_client"}, func(name string) bool { return below(name, contains("url", ""))(node) })
	})
}

// mentions accepts a workflow that has a text anywhere in its components.
func mentions(text string) func(facts) bool {
	return func(f facts) bool {
		return anyNode(f.Components, func(node *yaml.Node) bool { return strings.Contains(node.Value, text) })
	}
}

func mentionsAny(texts ...string) func(facts) bool {
	return func(f facts) bool {
		return slices.ContainsFunc(texts, func(text string) bool { return mentions(text)(f) })
	}
}

// anyNode reports whether accepts returns true for one of the nodes, or for a node inside them.
func anyNode(nodes []*yaml.Node, accepts func(*yaml.Node) bool) bool {
	return slices.ContainsFunc(nodes, func(node *yaml.Node) bool { return accepts(node) || anyNode(node.Content, accepts) })
}
