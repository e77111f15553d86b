// Package httpmeta selects the metadata that becomes headers, and the headers that become metadata.
package httpmeta

import (
	"iter"
	"regexp"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/plugins/component"
)

// Filter selects names. The zero value selects none.
type Filter struct {
	prefixes           []string
	patterns, excluded []*regexp.Regexp
}

// Option describes a filter.
func Option(name, doc string) component.Option {
	return component.Option{Name: name, Type: component.TypeObject, Doc: doc, Options: []component.Option{
		{Name: "include_prefixes", Type: component.TypeStrings, Doc: "Names that begin with one of these."},
		{Name: "include_patterns", Type: component.TypeStrings, Doc: "Names that match one of these regular expressions."},
		{Name: "exclude_patterns", Type: component.TypeStrings, Doc: "Names to leave out of those, by regular expressions."},
	}}
}

// Read returns the filter of an Option, and reports its errors to the options.
func Read(options *component.Config) Filter {
	return Filter{options.Strings("include_prefixes"), compile(options, "include_patterns"), compile(options, "exclude_patterns")}
}

func compile(options *component.Config, name string) (patterns []*regexp.Regexp) {
	for _, text := range options.Strings(name) {
		pattern, err := regexp.Compile(text)
		if err != nil {
			options.Errorf(name, "%v", err)
			continue
		}
		patterns = append(patterns, pattern)
	}
	return patterns
}

// Match reports whether a name is selected.
func (f Filter) Match(name string) bool {
	matches := func(pattern *regexp.Regexp) bool { return pattern.MatchString(name) }
	included := slices.ContainsFunc(f.prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) ||
		slices.ContainsFunc(f.patterns, matches)
	return included && !slices.ContainsFunc(f.excluded, matches)
}

// Of returns the selected metadata of a part, as text.
func (f Filter) Of(part *component.Message) iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		for name := range part.Metadata {
			if f.Match(name) && !yield(name, part.Meta(name)) {
				return
			}
		}
	}
}
