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
