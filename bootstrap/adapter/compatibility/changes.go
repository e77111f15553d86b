package compatibility

import (
	"fmt"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

// Node is the configuration for which Changes lists the differences to the newest level.
type Node struct {
	// File is the level of the adapter file. It is empty if there is no file, or if the file cannot set a level.
	// Cluster is the value of cluster.compatibility.
	File, Cluster Level
	NodeFacts
	Workflows []WorkflowFacts
}

// Changes returns a line for each default and each old behaviour that the newest level would change for a node.
func Changes(n Node) []string { return append(n.changedDefaults(), n.changedBehaviours()...) }

func (n Node) changedDefaults() (lines []string) {
	for _, kind := range []struct {
		format   string
		settings func(WorkflowFacts) []string
	}{
		{"compatibility %q would set %s in %s: %s", func(w WorkflowFacts) []string { return w.Gains }},
		{"compatibility %q would no longer set %s in %s; with it, %s", func(w WorkflowFacts) []string { return w.Loses }},
	} {
		var settings []string
		workflows := map[string][]string{}
		for _, w := range n.Workflows {
			for _, setting := range kind.settings(w) {
				settings, workflows[setting] = append(settings, setting), append(workflows[setting], w.ID)
			}
		}
		slices.Sort(settings)
		for _, setting := range slices.Compact(settings) {
			lines = append(lines, fmt.Sprintf(kind.format, Newest, setting, listWorkflows(workflows[setting]), Effect(setting)))
		}
	}
	return lines
}

func (n Node) changedBehaviours() (lines []string) {
	var components []*yaml.Node
	for _, w := range n.Workflows {
		components = append(components, w.Components...)
	}
	whole := facts{n.NodeFacts, WorkflowFacts{Components: components}}
	for _, b := range behaviours {
		if !b.appliesAt(n.File, n.Cluster) {
			continue
		}
		change := strings.ToLower(b.change[:1]) + b.change[1:]
		switch b.scope {
		case ofWorkflow:
			if ids := n.workflowsOf(b); len(ids) > 0 {
				lines = append(lines, fmt.Sprintf("compatibility %q would change %s: %s", Newest, listWorkflows(ids), change))
			}
		case ofAdapter:
			if n.File != "" && b.isFor(whole) {
				lines = append(lines, fmt.Sprintf("compatibility %q would change the adapter: %s", Newest, change))
			}
		default:
			if b.isFor(whole) {
				lines = append(lines, fmt.Sprintf("cluster.compatibility=%s would change the cluster: %s", Newest, change))
			}
		}
	}
	return lines
}

// workflowsOf returns the ids of the workflows that a behaviour concerns.
func (n Node) workflowsOf(b behaviour) (ids []string) {
	for _, w := range n.Workflows {
		if b.isFor(facts{n.NodeFacts, w}) {
			ids = append(ids, w.ID)
		}
	}
	return ids
}

func listWorkflows(ids []string) string {
	if len(ids) == 1 {
		return "workflow " + ids[0]
	}
	return "workflows " + strings.Join(ids, ", ")
}
