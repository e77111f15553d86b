// Package httpmeta selects the metadata that becomes headers, and the headers that become metadata.
package httpmeta

import (
	"cmp"
	"iter"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/understudy-ha/understudy/plugins/component"
)

// Filter selects names. The zero value selects none.
type Filter struct {
	prefixes           []string
	patterns, excluded []*regexp.Regexp
	encode             bool
}

// Option describes a filter.
func Option(name, doc string) component.Option {
	return component.Option{Name: name, Type: component.TypeObject, Doc: doc, Options: []component.Option{
		{Name: "include_prefixes", Type: component.TypeStrings, Doc: "Names that begin with one of these."},
		{Name: "include_patterns", Type: component.TypeStrings, Doc: "Names that match one of these regular expressions."},
		{Name: "exclude_patterns", Type: component.TypeStrings, Doc: "Names that match one of these regular expressions are left out, even if another option includes them."},
	}}
}

// Read returns the filter of an Option, and reports its errors to the options.
func Read(options *component.Config) Filter {
	return Filter{prefixes: options.Strings("include_prefixes"), patterns: compile(options, "include_patterns"), excluded: compile(options, "exclude_patterns")}
}

// SendOption describes a filter for the metadata that is sent as headers.
func SendOption(name string) component.Option {
	option := Option(name, "The metadata to send as headers.")
	option.Options = append(option.Options, component.Option{
		Name: "encode", Type: component.TypeBool, Default: "true", Doc: "[Percent-encode](http-consumer.md#metadata-as-headers) what a header cannot carry.",
	})
	return option
}

// ReadSend is Read for a SendOption.
func ReadSend(options *component.Config) Filter {
	f := Read(options)
	f.encode = options.Bool("encode")
	return f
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

// headerEncoded lists the headers whose names and values are percent-encoded.
const headerEncoded = "Understudy-Encoded"

// Of returns the selected metadata of a part, as headers.
func (f Filter) Of(part *component.Message) iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		var encoded []string
		for name := range part.Metadata {
			if !f.Match(name) {
				continue
			}
			value := part.Meta(name)
			if f.encode && (!httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) || strings.Trim(value, " \t") != value) {
				name, value = cmp.Or(encode(name), "%"), encode(value)
				encoded = append(encoded, name)
			}
			if !yield(name, value) {
				return
			}
		}
		if slices.Sort(encoded); encoded != nil {
			yield(headerEncoded, strings.Join(encoded, ","))
		}
	}
}

func encode(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }
