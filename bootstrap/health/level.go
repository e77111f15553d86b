package health

import (
	"slices"
	"strings"
	"time"
)

// LevelsDiffer is the code of the reason for nodes with different compatibility levels.
const LevelsDiffer = "compatibility"

// levelGrace is how long after its start a node may take to inherit the level of its cluster.
const levelGrace = 10 * time.Second

// Levels are the compatibility levels of a node. Nodes up to 0.5.0 report neither.
type Levels struct {
	// Cluster is the value of cluster.compatibility, or "none". It is empty on a worker, which needs no such property.
	Cluster string `json:",omitempty"`
	// Assumed is the level of an adapter file that sets none. It is empty if the file sets one, because the releases are then compared.
	Assumed string `json:",omitempty"`
}

// levels reports nodes that disagree on a compatibility level.
func levels(reports []Report) []Reason {
	if nodes := differing(reports, func(l Levels) string { return l.Assumed }); nodes != "" {
		return []Reason{{
			Code: LevelsDiffer, Level: Degraded,
			Text: "the adapter file sets no compatibility level, and the nodes give it different ones, so results depend on the node: " + nodes,
			Remedy: "To keep the results, set adapter.compatibility to the level of the nodes that have been in the cluster longest, and deploy the file, " +
				"with --force if that lowers the level. Do not change cluster.compatibility before that.",
		}}
	}
	if nodes := differing(reports, func(l Levels) string { return l.Cluster }); nodes != "" {
		return []Reason{{
			Code: LevelsDiffer, Level: Degraded, Text: "the nodes differ in cluster.compatibility: " + nodes,
			Remedy: "Give all nodes the same cluster.compatibility, and restart those that you change.",
		}}
	}
	return nil
}

// differing lists the level of each node that reports one, unless all are equal.
func differing(reports []Report, levelOf func(Levels) string) string {
	var nodes, found []string
	for _, r := range reports {
		if level := levelOf(r.Levels); level != "" && r.Uptime >= levelGrace {
			nodes, found = append(nodes, r.Node+" has "+level), append(found, level)
		}
	}
	if len(slices.Compact(found)) < 2 {
		return ""
	}
	slices.Sort(nodes)
	return strings.Join(nodes, ", ")
}
