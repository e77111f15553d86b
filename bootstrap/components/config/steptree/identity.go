package steptree

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/internal/stabletext"
	"github.com/understudy-ha/understudy/profiler"
)

// Identity recognises a nested step in another version of the file. It does not depend on the position of the step, or on the values of
// variables, which may differ between nodes. Receivers store keys, so the derivation must never change.
type Identity struct {
	// Name is unique below the root. It is the label, or else the type with a hash of the targetOptions. Steps that would have the same name
	// get a hash of their checks too, then their Receiver, and as a last resort a number.
	Name string
	// Key distinguishes the writes of steps that can get the same part. It is derived like Name, except that steps in alternative cases of
	// a switch may share it. So neither a new case nor an edited check changes it.
	Key string
	// Receiver is a hash of the type, the targetOptions and the serverOptions.
	Receiver string
	// Target is the ports.Traits.Target of a root without nested services.
	Target string
}

var (
	// targetOptions specify what a step does on its server. Of a url only the path counts.
	targetOptions = []string{"statement", "table", "topic", "subject", "queue", "address", "bucket", "directory", "name", "path", "resource"}
	// serverOptions distinguish steps with the same target.
	serverOptions = []string{"url", "urls", "brokers", "host", "endpoint", "values", "mapping", "mutation", "bloblang"}

	urlLogin  = regexp.MustCompile(`//[^/]*@`)
	urlPath   = regexp.MustCompile(`^(?:\w+://[^/]*|\$\{[^}]*\})(/[^?]*)`)
	labelForm = regexp.MustCompile(`^[\w-]*$`)
)

// originals has, for each resolved node, the node as it is in the file.
type originals map[*yaml.Node]*yaml.Node

func (o originals) pair(resolved, original *yaml.Node) {
	if o[resolved] = original; len(resolved.Content) == len(original.Content) { // else a variable has become a list
		for i, child := range resolved.Content {
			o.pair(child, original.Content[i])
		}
	}
}

func (o originals) of(node *yaml.Node) *yaml.Node { return cmp.Or(o[node], node) }

// identify sets the Identity, the ID and the Path of all steps below root.
func (o originals) identify(root *Step) (faults []error) {
	steps, labels := slices.Collect(root.All)[1:], map[string]*Step{}
	if len(root.Services) == 0 {
		root.Target = root.Type + suffix(target(o.of(root.Node)))
	}
	for s := range root.All {
		s.Receiver = hash(s.Type, target(o.of(s.Node)), options(o.of(s.Node), serverOptions))
		if s.Kind != profiler.KindProducer || s.Label == "" { // Benthos checks the labels of services
			continue
		}
		if other := labels[s.Label]; other != nil {
			faults = append(faults, s.Fault(s.Node.Line, "label %q is also on line %d; want each once", s.Label, other.Node.Line))
		} else if labels[s.Label] = s; !labelForm.MatchString(s.Label) {
			faults = append(faults, s.Fault(s.Node.Line, "label %q: want letters, digits, - and _", s.Label))
		}
	}
	names, keys := o.distinct(steps, func(_, _ *Step) bool { return true }), o.distinct(steps, shareParts)
	for _, s := range steps {
		s.Name, s.Key = names[s], keys[s]
		s.ID, s.Path = root.ID+s.separator()+s.Name, root.Path+s.separator()+s.Name
	}
	return faults
}

func (s *Step) separator() string {
	if s.Kind == profiler.KindProducer {
		return "."
	}
	return "/" // no id in a file contains a slash
}

// distinct returns a name for each step, so that any two that conflict have different ones.
func (o originals) distinct(steps []*Step, conflict func(a, b *Step) bool) map[*Step]string {
	names := map[*Step]string{}
	for _, s := range steps {
		names[s] = cmp.Or(s.Label, s.Type)
		if s.Label == "" && !s.Routes && (s.Kind == profiler.KindProducer || len(s.Services) == 0) {
			names[s] += suffix(target(o.of(s.Node)))
		}
	}
	for _, refine := range []func(s *Step, twins []*Step) string{
		func(s *Step, _ []*Step) string { return suffix(o.checks(s)) },
		func(s *Step, _ []*Step) string { return "-" + s.Receiver },
		func(s *Step, twins []*Step) string { return "-" + strconv.Itoa(slices.Index(twins, s)+1) },
	} {
		byName := map[string][]*Step{}
		for _, s := range steps {
			byName[names[s]] = append(byName[names[s]], s)
		}
		for _, s := range steps {
			twins := byName[names[s]]
			if slices.ContainsFunc(twins, func(other *Step) bool {
				return other != s && (s.Label == "" || other.Label != "") && conflict(s, other)
			}) {
				names[s] += refine(s, twins)
			}
		}
	}
	return names
}

// shareParts reports whether a part can reach both steps.
func shareParts(a, b *Step) bool {
	for ; a.Parent != nil; a = a.Parent {
		if sibling := b.Closest(func(s *Step) bool { return s.Parent == a.Parent }); sibling != nil {
			return a.Case == nil || sibling.Case == nil || a.Case == sibling.Case || a.Case.Continues || sibling.Case.Continues
		}
	}
	return true
}

// checks returns the checks of the cases around a step.
func (o originals) checks(s *Step) (all []string) {
	for ; s != nil; s = s.Parent {
		if s.Case != nil && s.Case.Check != nil {
			all = append(all, text(o.of(s.Case.Check)))
		}
	}
	return all
}

func target(node *yaml.Node) []string {
	found := options(node, targetOptions)
	for _, address := range options(node, []string{"url"}) {
		if match := urlPath.FindStringSubmatch(address); match != nil && (strings.HasPrefix(address, "http") || strings.HasPrefix(address, "$")) {
			found = append(found, match[1])
		}
	}
	return found
}

// options returns the sorted values of these keys at any depth.
func options(node *yaml.Node, keys []string) (values []string) {
	for key, value := range document.Pairs(node) {
		if slices.Contains(keys, key.Value) {
			values = append(values, withoutLogin(text(value)))
		}
	}
	for _, child := range node.Content {
		values = append(values, options(child, keys)...)
	}
	slices.Sort(values)
	return values
}

func withoutLogin(text string) string {
	if !strings.Contains(text, "@") { // most texts, and the search is slow
		return text
	}
	return urlLogin.ReplaceAllString(text, "//")
}

// text returns a value regardless of its layout.
func text(node *yaml.Node) string {
	words := strings.Fields(node.Value)
	for _, child := range node.Content {
		words = append(words, text(child))
	}
	return strings.Join(words, " ")
}

func suffix(values []string) string {
	if len(values) == 0 {
		return ""
	}
	return "-" + hash("", values)
}

func hash(name string, values ...[]string) string {
	sum := sha256.Sum256(stabletext.Appendf(nil, "%q %q", name, values))
	return hex.EncodeToString(sum[:4])
}

// Position returns the suffix that the id and the path of a nested step had up to 0.3.0: the number of a registered service within the root,
// or that of a producer in the root's list of members. It is "" for a step that had no path.
func (s *Step) Position() string {
	root := s.Root()
	numbered := root.Registered()
	if root.Definition != nil && s.Label == "" {
		numbered = root.Branches
	}
	if i := slices.Index(numbered, s); i >= 0 {
		return s.separator() + strconv.Itoa(i+1)
	}
	return ""
}

// SharesParts reports whether a part can reach both steps, which have the same root.
func (s *Step) SharesParts(other *Step) bool { return shareParts(s, other) }

// HasComputedTarget reports whether an expression decides where the step writes.
func (s *Step) HasComputedTarget() bool {
	values := options(s.Node, append([]string{"url", "key", "to"}, targetOptions...))
	return slices.ContainsFunc(values, func(value string) bool { return strings.Contains(value, "${!") })
}
