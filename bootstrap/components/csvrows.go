package components

import (
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/bootstrap/components/config/steptree"
	"github.com/understudy-ha/understudy/profiler"
)

const typeSQL = "sql"

// csvOrigin reports whether the parts that reach a step are rows of a CSV file. between is the configuration of the steps that may have
// changed them. It follows from the adapter file alone, so it also holds for a message that is resumed or retried.
func (a *analyzer) csvOrigin(s *steptree.Step) (between string, fromCSV bool) {
	for _, earlier := range a.stepsBefore(s) {
		if readsCSV(earlier) {
			return between, true
		}
		keepsRows := earlier.Type == "branch" || earlier.Type == "log" || earlier.Type == typeSQL && document.Value(earlier.Options, "field") != nil
		if earlier.Kind != profiler.KindService || !keepsRows && !a.isSelfContained(earlier) {
			break
		}
		between += scalarsOf(earlier.Node)
	}
	return "", false
}

// stepsBefore returns the steps through which a part has come, the latest first.
func (a *analyzer) stepsBefore(s *steptree.Step) (steps []*steptree.Step) {
	add := func(services []*steptree.Step) {
		for _, service := range slices.Backward(services) {
			steps = append(steps, service)
		}
	}
	for add(s.Services); s.Parent != nil; s = s.Parent {
		siblings := s.Parent.Services
		if i := slices.Index(siblings, s); i >= 0 {
			siblings = slices.DeleteFunc(slices.Clone(siblings[:i]), func(other *steptree.Step) bool { return other.Case != s.Case })
		}
		if add(siblings); document.Value(s.Parent.Options, "request_map") != nil {
			return steps
		}
	}
	for spec := s.Previous; spec != nil && spec.Node != nil && spec.Type != ""; spec = spec.Previous {
		steps = append(steps, a.tree(*spec).Step)
	}
	return steps
}

func readsCSV(s *steptree.Step) bool {
	return s.Type == "csv" || strings.Contains(scalarsOf(s.Options), ".parse_csv(") ||
		s.Type == "unarchive" && strings.HasPrefix(scalarsOf(document.Value(s.Options, "format")), "csv") ||
		slices.ContainsFunc([]string{"records", "scanner", "codec"}, func(option string) bool {
			return s.Kind == profiler.KindConsumer && strings.Contains(scalarsOf(document.Value(s.Options, option)), "csv")
		}) || s.Type != "branch" && slices.ContainsFunc(s.Services, readsCSV)
}

// scalarsOf returns the keys and values below a node, which may be nil, one on each line.
func scalarsOf(node *yaml.Node) string {
	if node == nil {
		return ""
	}
	text := node.Value + "\n"
	for _, child := range node.Content {
		text += scalarsOf(child)
	}
	return text
}
