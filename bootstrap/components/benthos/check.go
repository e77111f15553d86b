package benthos

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redpanda-data/benthos/v4/public/service"
	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/internal/configerr"
	"github.com/understudy-ha/understudy/internal/spelling"
	"github.com/understudy-ha/understudy/plugins/component"
)

// Kind is what Benthos calls a kind of component.
type Kind string

// The kinds that can be used in an adapter file.
const (
	KindInput     Kind = "input"
	KindProcessor Kind = "processor"
	KindOutput    Kind = "output"
)

// Names are the types of a kind that can be used in an adapter file.
func (r *Runtime) Names(kind Kind) []string {
	var names []string
	r.walk(kind, func(name string, view *service.ConfigView) {
		if !view.IsDeprecated() {
			names = append(names, name)
		}
	})
	return names
}

// walk visits the types of a kind, deprecated ones included.
func (r *Runtime) walk(kind Kind, visit func(name string, view *service.ConfigView)) {
	walkEnvironment(r.plain, kind, func(name string, view *service.ConfigView) {
		if name != "inproc" { // see unusable
			visit(name, view)
		}
	})
}

// GlobalNames returns the types that Benthos, or a package of the program, has registered globally.
func GlobalNames(kind Kind) (names []string) {
	walkEnvironment(service.GlobalEnvironment(), kind, func(name string, _ *service.ConfigView) { names = append(names, name) })
	return names
}

func walkEnvironment(environment *service.Environment, kind Kind, visit func(name string, view *service.ConfigView)) {
	switch kind {
	case KindInput:
		environment.WalkInputs(visit)
	case KindProcessor:
		environment.WalkProcessors(visit)
	case KindOutput:
		environment.WalkOutputs(visit)
	}
}

// view returns the description of a type, deprecated ones included. GetOutputConfig and the like know none that was added to an
// environment, and describe Benthos's own in place of one that replaces it (v4.60.0).
func (r *Runtime) view(kind Kind, name string) (view *service.ConfigView, known bool) {
	key := string(kind) + " " + name
	if earlier, found := r.views.Load(key); found {
		return earlier.(*service.ConfigView), true
	}
	walkEnvironment(r.plain, kind, func(each string, found *service.ConfigView) {
		if each == name {
			view, known = found, true
			r.views.Store(key, view)
		}
	})
	return view, known
}

// fieldNames returns the names of all fields of a type, those of inner objects included.
func fieldNames(view *service.ConfigView) []string {
	data, err := view.TemplateData()
	if err != nil {
		return nil // no suggestion then
	}
	var names []string
	for _, field := range data.Fields {
		name := strings.TrimSuffix(field.FullName, "[]")
		names = append(names, name[strings.LastIndex(name, ".")+1:])
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Check reports what is wrong with a resolved component. what names its kind in the errors. names are the types that are suggested when its
// type is unknown.
func (r *Runtime) Check(
	source document.Source, kind Kind, what, name string, node *yaml.Node, names []string,
) []error {
	view, known := r.view(kind, name)
	if !known {
		return []error{source.Fault(keyLine(node, name), "%s: unknown type %q; %s", what, name,
			spelling.Allowed(name, names)).Structural()}
	}
	text, err := document.NewText(trimmed(node))
	if err != nil {
		return []error{source.Fault(node.Line, "%s %s: %v", what, name, err)}
	}
	lints, err := r.plain.NewComponentConfigLinter().SetSkipEnvVarCheck(true).LintYAML(string(kind), []byte(text.YAML))
	if err != nil {
		return []error{source.Fault(node.Line, "%s %s: %v", what, name, err)}
	}
	for i, lint := range lints {
		if field, found := strings.CutPrefix(lint.What, "field "); found && lint.Type == service.LintUnknown {
			field = strings.TrimSuffix(field, " not recognised")
			lints[i].What += "; " + spelling.Allowed(field, fieldNames(view))
		}
	}
	faults := r.lintFaults(source, kind, what+" "+name, lints, node, text)
	faults = append(faults, r.missing(source, what, node)...)
	faults = append(faults, unusable(source, what, node)...)
	if !r.config.Served {
		for _, line := range unserved(node) {
			faults = append(faults, source.Fault(line,
				"%s: it has no address: set one here, such as address: 0.0.0.0:8080, or in adapter.http, which several can share", what))
		}
	}
	return faults
}

// CheckResources reports what is wrong with the resources.
func (r *Runtime) CheckResources() []error {
	if r.config.Resources == nil {
		return nil
	}
	faults := append(r.lintResources(), r.checkReferences()...)
	return append(faults, unusable(r.config.Source, "resources", r.config.Resources)...)
}

func (r *Runtime) lintResources() []error {
	node, source := r.config.Resources, r.config.Source
	text, err := document.NewText(node)
	if err == nil {
		// The builder lints as it reads.
		err = r.plain.NewStreamBuilder().AddResourcesYAML(text.YAML)
	}
	var lints service.LintError
	var lint service.Lint
	switch {
	case err == nil:
		return nil
	case errors.As(err, &lints):
		return r.lintFaults(source, "", "resources", lints, node, text)
	case errors.As(err, &lint):
		return r.lintFaults(source, "", "resources", service.LintError{lint}, node, text)
	}
	return []error{source.Fault(node.Line, "resources: %v", err)}
}

// lintFaults converts lints to errors with the file's line numbers. Benthos reports some twice, and in no order. kind is "" for resources.
func (r *Runtime) lintFaults(source document.Source, kind Kind, what string, lints []service.Lint, node *yaml.Node, text *document.Text) []error {
	var found []document.Fault
	for _, lint := range lints {
		if lint.Type == service.LintShouldOmit {
			continue // superfluous, but not wrong
		}
		reason := strings.Join(strings.Fields(lint.What), " ")
		var cause configerr.Cause
		switch lint.Type {
		case service.LintUnknown:
			cause.Kind = configerr.Structure
		case service.LintComponentMissing, service.LintComponentNotFound:
			reason = cmp.Or(r.standaloneFault(kind, reason), reason)
		case service.LintBadBloblang:
			reason = placeInImport(node, lint.What) + bloblangFault(lint.What)
		case service.LintDuplicateLabel: // the line is that of the text
			label, first, _ := strings.Cut(reason, " collides with a previously defined label at line ")
			at, _ := strconv.Atoi(first)
			reason = fmt.Sprintf("%s is also on line %d; want each once", label, text.Line(at))
		}
		if fault := *source.Fault(text.Line(lint.Line), "%s: %s", what, reason).Because(cause); !slices.Contains(found, fault) {
			found = append(found, fault)
		}
	}
	slices.SortStableFunc(found, func(a, b document.Fault) int { return cmp.Compare(a.Line, b.Line) })
	faults := make([]error, len(found))
	for i := range found {
		faults[i] = &found[i]
	}
	return faults
}

// substitutes has advice on what to use inside of a component of Benthos in place of a registered type.
var substitutes = map[string]string{
	"fs":   "; or use Benthos's file",
	"cron": "; or use Benthos's generate, with the schedule as interval",
}

// standaloneFault returns a better reason if the type that Benthos does not know is a registered consumer or producer; else "".
func (r *Runtime) standaloneFault(kind Kind, reason string) string {
	if r.config.Registry == nil {
		return ""
	}
	words := strings.Fields(strings.NewReplacer("[", " ", "]", " ").Replace(reason))
	for _, definition := range r.config.Registry.Definitions() {
		name, of := definition.Spec.Name, definition.Spec.Kind
		if of == component.KindService || kind == KindInput && of != component.KindConsumer || kind == KindOutput && of != component.KindProducer ||
			!slices.Contains(words, name) {
			continue
		}
		if _, known := r.config.Native.Find(of, name); known {
			continue
		}
		var names []string
		for _, t := range r.config.Native {
			if (t.Spec.Kind == of || kind == "") && t.Alias != nil && t.Alias.Spec.Name == name {
				names = append(names, t.Spec.Name)
			}
		}
		if len(names) > 0 {
			return fmt.Sprintf("%s is called %s in this place", name, strings.Join(names, " or "))
		}
		advice := "make a workflow for each"
		if kind == KindOutput {
			advice = "combine producers with all, switch or fallback, which take any type"
		}
		return fmt.Sprintf("%s can only be a workflow's consumer or producer, and cannot be inside of this component or a resource; %s%s",
			name, advice, substitutes[name])
	}
	return ""
}

// bloblangFault returns the first line of an error of the Bloblang parser. The further lines only quote the text after the fault.
func bloblangFault(text string) string {
	first, _, _ := strings.Cut(text, "\n")
	return strings.TrimRight(first, ": ")
}

// trimmed returns a copy without trailing spaces in | blocks. With them, a block would be encoded as one quoted line, and errors in it
// would lose their line numbers.
func trimmed(node *yaml.Node) *yaml.Node {
	result := *node
	if node.Style&yaml.LiteralStyle != 0 {
		lines := strings.Split(node.Value, "\n")
		for i, line := range lines {
			lines[i] = strings.TrimRight(line, " \t")
		}
		result.Value = strings.Join(lines, "\n")
	}
	result.Content = make([]*yaml.Node, len(node.Content))
	for i, child := range node.Content {
		result.Content[i] = trimmed(child)
	}
	return &result
}

// Unserved reports whether there are http_server components without an address of their own in a resolved node.
func Unserved(node *yaml.Node) bool { return len(unserved(node)) > 0 }

// Unserved reports whether a component, or a resource that it names, has http_server components without an address of their own.
func (r *Runtime) Unserved(node *yaml.Node) bool {
	return Unserved(node) || slices.ContainsFunc(r.needed(node), func(res resource) bool { return Unserved(res.node) })
}

// unserved returns the lines of http_server components without an address. They need the adapter's shared server.
func unserved(node *yaml.Node) (lines []int) {
	for key, value := range document.Within(node) {
		if key.Value == "http_server" && value.Kind == yaml.MappingNode && !hasText(value, "address") {
			lines = append(lines, key.Line)
		}
	}
	return lines
}

// Explanations for components that can lose messages, as of Benthos v4.60.0.
const (
	// In fanOutOutputBroker each output decrements the pending count before failures are checked, so the last one to finish may acknowledge
	// the whole message as a success.
	adviceOnRacing = "fan_out_fail_fast can report success although an output failed, when two of them end at the same " +
		"moment; use fan_out_sequential_fail_fast, or fan_out, which tries each output until it succeeds"
	// An input that is closed while it passes a message on drops it without notifying the output, which then waits forever.
	adviceOnPipes = "inproc can lose a message when one of its two workflows stops; let them have a folder (fs) or a stream " +
		"(jetstream) between them, or make them one workflow"
)

// durations are the options that Benthos parses as durations only when it builds the component, which is when the node leads.
var durations = []string{
	"back_pressure", "compaction_interval", "default_ttl", "idle_timeout", "initial_interval", "max_elapsed_time", "max_interval",
	"max_retry_backoff", "period", "retry_period", "timeout",
}

// unusable returns errors for components that can lose a message, or could not be built.
func unusable(source document.Source, what string, node *yaml.Node) (faults []error) {
	for key, value := range document.Within(node) {
		if slices.Contains(durations, key.Value) && value.Kind == yaml.ScalarNode && value.Value != "" {
			if _, err := time.ParseDuration(value.Value); err != nil {
				faults = append(faults, source.Fault(value.Line, "%s: %s: %q is not a duration; want one such as 5s or 100ms", what, key.Value, value.Value))
			}
		}
		if lacksComponent(key, value) {
			faults = append(faults, source.Fault(key.Line, "%s: %s: a component is missing here", what, key.Value))
		}
		switch key.Value {
		case "inproc":
			faults = append(faults, source.Fault(key.Line, "%s: %s", what, adviceOnPipes))
		case "broker":
			for option, pattern := range document.Pairs(value) {
				if option.Value == "pattern" && pattern.Value == "fan_out_fail_fast" {
					faults = append(faults, source.Fault(option.Line, "%s: %s", what, adviceOnRacing))
				}
			}
		}
	}
	return faults
}

// lacksComponent reports whether an option that takes components, as the outputs of a broker do, lacks one. Benthos notices that only
// when it builds the input or the output, which is when the node leads.
func lacksComponent(key, value *yaml.Node) bool {
	empty := func(n *yaml.Node) bool { return n.Kind == yaml.MappingNode && len(n.Content) == 0 }
	switch key.Value {
	case "input", "output", "reject_errored":
		return empty(value)
	case "inputs", "outputs", "fallback":
		return value.Kind == yaml.SequenceNode && (len(value.Content) == 0 || slices.ContainsFunc(value.Content, empty))
	}
	return false
}

func hasText(mapping *yaml.Node, name string) bool {
	for key, value := range document.Pairs(mapping) {
		if key.Value == name {
			return strings.TrimSpace(value.Value) != ""
		}
	}
	return false
}

func keyLine(node *yaml.Node, name string) int {
	for key := range document.Pairs(node) {
		if key.Value == name {
			return key.Line
		}
	}
	return node.Line
}
