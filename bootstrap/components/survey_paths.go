package components

import (
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/bootstrap/components/files/confine"
)

// surveyOpenPaths warns of paths that a message can direct anywhere.
func surveyOpenPaths(source document.Source, node *yaml.Node) (warnings []error) {
	for component, value := range document.Pairs(node) {
		options := map[string]string{}
		for key, option := range document.Pairs(value) {
			options[key.Value] = option.Value
		}
		switch component.Value {
		case "file", "archive":
			if options["trust_path"] != "true" && confine.TakesFolderFromMetadata(options["path"]) {
				warnings = append(warnings, source.Fault(component.Line, "%s: path begins with metadata, which can name any folder; "+
					"put a folder before it, or set trust_path: true if no sender can set that metadata", component.Value))
			}
		case "command":
			if strings.Contains(options["name"], "${!") {
				warnings = append(warnings, source.Fault(component.Line, "command: name is a path with an expression, so a message chooses "+
					"the program; no text of a sender may get into it"))
			}
		}
	}
	for _, child := range node.Content {
		warnings = append(warnings, surveyOpenPaths(source, child)...)
	}
	return warnings
}
