package components

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos"
	"github.com/understudy-ha/understudy/bootstrap/components/config/steptree"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/credential"
	"github.com/understudy-ha/understudy/bootstrap/components/steps/route"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/profiler"
)

var perPartTypes = []string{"mapping", "mutation", "bloblang", "jq", "jmespath", "json_schema", "jolt", "log", "noop"}

// Inspect implements ports.Factory.
func (f *Factory) Inspect(spec ports.Spec) ports.Inspection {
	s := f.Steps(spec)
	found := ports.Inspection{Names: map[string]bool{}, SelfContained: s.Kind == profiler.KindService && f.analyzer.isSelfContained(s) || s.Type == "reject"}
	found.PerPart = slices.Contains(perPartTypes, s.Type)
	found.List = listIdentity(spec, s)
	configurations := []*yaml.Node{s.Node}
	if s.Definition == nil || s.Routes {
		configurations = f.runtime.WithResources(s.Node)
	}
	for _, configuration := range configurations {
		if spec.Kind == profiler.KindService {
			logic, readsLiveData := f.analyzer.files.logic(configuration, found.SelfContained)
			found.Logic += logic
			found.ReadsLiveData = found.ReadsLiveData || readsLiveData
		}
		readers := []*yaml.Node{configuration}
		if spec.Kind == profiler.KindConsumer { // all else in it has run before the workflow gets the message
			readers = benthos.OptionsOf("sync_response", configuration)
		}
		for _, reader := range readers {
			f.analyzer.files.namesInNode(reader, found.Names)
		}
	}
	if f.getsAllMetadata(s, configurations) {
		found.Names[ports.SomeMetadata], found.Names[ports.AnyMetadata] = true, true
	}
	for step := range s.All {
		if step.Kind == profiler.KindProducer {
			found.Layout = ports.DigestOf(found.Layout, step.Name, step.Receiver, f.analyzer.writerOf(step).Key).String()[:8]
		}
		if sendsKeys(step) {
			found.Writers = append(found.Writers, f.analyzer.writerOf(step))
		}
	}
	for _, call := range f.analyzer.holdingCalls(s.Node) {
		found.NotedSends = append(found.NotedSends, addressWithoutQuery(call))
	}
	found.LooksUp = s.Kind == profiler.KindService && !found.SelfContained && f.analyzer.onlyReads(s)
	found.Outline, found.Tables = s.Outline(f.secrets.Hide), f.analyzer.tables(s, nil)
	found.Queues = f.queues(spec, s)
	found.Conduct = f.analyzer.conduct(s)
	found.GroupTables = f.analyzer.tables(s, endsGroups)
	return found
}

// onlyReads reports whether a service changes nothing outside of the message.
func (a *analyzer) onlyReads(s *steptree.Step) bool {
	switch s.Type {
	case "cache":
		return hasValue(s.Options, "operator", "get", "exists")
	case "branch", "try", "catch", "switch", "processors", "for_each":
		return len(s.Services) > 0 && !slices.ContainsFunc(s.Services, func(inner *steptree.Step) bool { return !a.onlyReads(inner) })
	}
	return a.declared(s).ReadsOnly || a.isSelfContained(s)
}

// sendsKeys reports whether the receiver of a branch or a nested service may remove duplicates. The engine keeps the keys of other services.
func sendsKeys(s *steptree.Step) bool {
	d := s.Definition
	if s.Kind == profiler.KindProducer {
		return typeOf(s.Spec) == aliases[s.Kind] || d != nil && !s.Routes && d.Spec.Capabilities.RemovesDuplicates
	}
	return s.Parent != nil && (s.Type == typeHTTP || d != nil && !d.Spec.Capabilities.Pure)
}

func (a *analyzer) writerOf(s *steptree.Step) ports.Writer {
	w := ports.Writer{Receiver: s.Receiver, Path: s.Path}
	if s.Kind == profiler.KindService || route.HasOwnKeys(s) {
		w.Key = s.Key
	}
	if s.Kind == profiler.KindProducer {
		w.Place = route.Place(s)
	}
	addPaths := func(definition component.Definition, key string) {
		if definition.Spec.Kind != component.KindProducer {
			return
		}
		for _, options := range benthos.OptionsOf(key, s.Node) { // also in a branch or in the service produce
			if a.declare(definition, options, a.env(s)).KeysByPath {
				w.Key += " " + s.Path
			}
		}
	}
	for _, definition := range a.types.builtin {
		addPaths(definition, definition.Spec.Name)
	}
	for _, definition := range a.types.external {
		addPaths(definition, a.types.typeOfExternal(definition.Spec.Name))
	}
	return w
}

// Outline returns an indented line for each step of a component. It returns none unless there are branches, or nested services with keys.
func (f *Factory) Outline(spec ports.Spec) (lines []string) {
	shown := false
	for s := range f.Steps(spec).All {
		indent := ""
		for outer := s.Parent; outer != nil; outer = outer.Parent {
			indent += "  "
		}
		lines = append(lines, fmt.Sprintf("%s%s (%s, line %d)", indent, s.Path, s.Type, s.Node.Line))
		shown = shown || s.Routes || s.Parent != nil && sendsKeys(s)
	}
	if !shown {
		return nil
	}
	return lines
}

// metadataName matches a name as Bloblang or a script reads metadata by it: meta("name"), @name, @.name, metadata().name, 'name'.
var metadataName = regexp.MustCompile(`"([\w.$-]+)"|(?:@\.?|meta\w*\(\)\.)(\w+)|'([\w.$-]+)'`)

// namesInNode collects the names by which a configuration may read metadata. Keys do not count: a header that a producer sets reads
// nothing.
func (f *fileDigests) namesInNode(node *yaml.Node, names map[string]bool) {
	for i, child := range node.Content {
		switch {
		case node.Kind == yaml.MappingNode && i%2 == 0:
		case node.Kind == yaml.MappingNode && node.Content[i-1].Value == credential.ForwardOption && strings.EqualFold(child.Value, "true"):
			names[credential.AllNames] = true
		case child.Kind != yaml.ScalarNode:
			f.namesInNode(child, names)
		case node.Kind == yaml.MappingNode && (node.Content[i-1].Value == "file" || node.Content[i-1].Value == "stylesheet"):
			f.namesInText(child.Value, names, maxDepth)
			f.namesInFile(child.Value, names, 0)
		case node.Kind == yaml.SequenceNode: // a filter of metadata may list whole names
			for name := range strings.SplitSeq(strings.TrimPrefix(child.Value, "(?i)"), "|") {
				names[strings.ToLower(strings.Trim(name, "^$()?:"))] = true
			}
			fallthrough
		default:
			f.namesInText(child.Value, names, maxDepth)
		}
	}
}

// namesInText is namesInNode for a text of Bloblang and the files that it imports.
func (f *fileDigests) namesInText(text string, names map[string]bool, depth int) {
	noteReads(text, names)
	for _, match := range metadataName.FindAllStringSubmatch(text, -1) {
		names[strings.ToLower(match[1]+match[2]+match[3])] = true
	}
	for _, match := range mappedIn(text) {
		if depth > 0 {
			f.namesInFile(match[1], names, depth-1)
		}
	}
}

// namesInFile is namesInText for a file with Bloblang, a script or a stylesheet.
func (f *fileDigests) namesInFile(name string, names map[string]bool, depth int) {
	if f.content(name, maxDepth) == "" { // it is no regular file of a reasonable size
		return
	}
	if !filepath.IsAbs(name) {
		name = filepath.Join(f.dir, name)
	}
	if text, err := os.ReadFile(name); err == nil {
		f.namesInText(string(text), names, depth)
	}
}
