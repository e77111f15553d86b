package httppoll

import (
	"maps"
	"regexp"
	"slices"

	"github.com/understudy-ha/understudy/plugins/component"
)

const stringLiteral = `"(?:\\.|[^"\\])*"`

var (
	// interpolation matches an expression of a template, up to its first closing brace.
	interpolation = regexp.MustCompile(`\$\{!(?:` + stringLiteral + `|[^"}])*`)
	// variableUse captures the name of metadata in an expression. It also matches a string, so that the text in it is skipped.
	variableUse = regexp.MustCompile(`@(\w+)|\bmeta(?:data)?\(\s*"(\w+)"\s*\)|` + stringLiteral)
)

// checkVariables refuses a request that reads metadata which it never has. It would send "null", which an API may answer with an empty
// list for ever.
func checkVariables(options *component.Config) {
	check := func(option, template string) {
		if name := unknownVariable(template); name != "" {
			options.Errorf(option, "a request has no @%s; it can use @position and @page", name)
		}
	}
	check("url", options.String("url"))
	check("payload", options.String("payload"))
	for _, value := range slices.Sorted(maps.Values(options.Map("headers"))) {
		check("headers", value)
	}
}

// unknownVariable returns the first name in a template that variablesOf lacks, or "".
func unknownVariable(template string) string {
	for _, source := range interpolation.FindAllString(template, -1) {
		for _, use := range variableUse.FindAllStringSubmatch(source, -1) {
			if name := use[1] + use[2]; name != "" && name != "position" && name != "page" {
				return name
			}
		}
	}
	return ""
}
