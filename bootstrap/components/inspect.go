package components

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/credential"
	"github.com/understudy-ha/understudy/profiler"
)

// Inspect implements ports.Factory.
func (f *Factory) Inspect(spec ports.Spec) ports.Inspection {
	s := f.Steps(spec)
	found := ports.Inspection{Names: map[string]bool{}, SelfContained: s.Kind == profiler.KindService && f.analyzer.isSelfContained(s) || s.Type == "reject"}
	configurations := []*yaml.Node{s.Node}
	if s.Definition == nil || s.Routes {
		configurations = f.runtime.WithResources(s.Node)
	}
	if spec.Kind == profiler.KindConsumer { // all else in it has run before the workflow gets the message
		configurations = valuesOf("sync_response", configurations)
	}
	for _, configuration := range configurations {
		f.analyzer.files.namesInNode(configuration, found.Names)
	}
	return found
}

// valuesOf returns the values of a key at any depth.
func valuesOf(key string, nodes []*yaml.Node) (values []*yaml.Node) {
	for _, node := range nodes {
		for name, value := range document.Pairs(node) {
			if name.Value == key {
				values = append(values, value)
			}
		}
		values = append(values, valuesOf(key, node.Content)...)
	}
	return values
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
	for _, match := range metadataName.FindAllStringSubmatch(text, -1) {
		names[strings.ToLower(match[1]+match[2]+match[3])] = true
	}
	for _, match := range mapped.FindAllStringSubmatch(text, -1) {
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
