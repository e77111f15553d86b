package components

import (
	"slices"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/components/config/steptree"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/exact"
)

func isMapping(s *steptree.Step) bool {
	return s.Options != nil && slices.Contains([]string{"mapping", "mutation", "bloblang"}, s.Type)
}

// withOrigin returns the configuration of a service. From level 0.5 on, a mapping gets the checks for the format that its input had.
func (a *analyzer) withOrigin(s *steptree.Step) *yaml.Node {
	at := slices.Index(s.Node.Content, s.Options)
	if a.legacy.UncheckedOrigins || !isMapping(s) || at < 0 || exact.DialectOf(s.Options) != exact.Own {
		return s.Node
	}
	node, mapping, origin := *s.Node, *s.Options, a.originOf(s)
	mapping.Value = exact.ForXML(mapping.Value, origin != nil && origin.Type == "xml")
	mapping.Value = exact.ForCSV(mapping.Value, a.csvOrigin(s))
	node.Content = slices.Clone(node.Content)
	node.Content[at] = &mapping
	return &node
}

// withColumns returns a setting of a workflow, such as order-by or track, whose expressions find the columns of the consumer's CSV rows in
// any letter case. A missing column stays null, which each setting handles.
func (a *analyzer) withColumns(consumer *steptree.Step, setting *yaml.Node) *yaml.Node {
	if setting == nil || a.legacy.UncheckedOrigins || !readsCSV(consumer) {
		return setting
	}
	node := *setting
	node.Value = exact.ForCSV(node.Value, exact.Rows{FromCSV: true, Lenient: true})
	node.Content = slices.Clone(node.Content)
	for i := 1; i < len(node.Content); i += 2 { // the values of a map
		node.Content[i] = a.withColumns(consumer, node.Content[i])
	}
	return &node
}

// originOf returns the step that has made the objects which reach a step, or nil if a mapping may have changed them.
func (a *analyzer) originOf(s *steptree.Step) *steptree.Step {
	for _, earlier := range a.stepsBefore(s) {
		switch {
		case earlier.Type == "log", earlier.Type == "split", earlier.Type == "unarchive" && hasValue(earlier.Options, "format", "json_array"):
		case a.declared(earlier).SetsField:
		case isMapping(earlier) && exact.SetsOnlyMetadata(earlier.Options.Value):
		case isMapping(earlier) || len(earlier.Services) > 0 || a.runtime.Has(earlier.Node, "processors"):
			return nil
		default:
			return earlier
		}
	}
	return nil
}
