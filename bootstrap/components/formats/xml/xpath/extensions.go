package xpath

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/cases"
	"golang.org/x/text/language"
)

// extensionFunction returns one of the supported functions of XPath 2.0.
func extensionFunction(name string) (f function, known bool) {
	switch name {
	case "lower-case":
		f = ofText(func(text string) string { return cases.Lower(language.Und).String(text) })
	case "upper-case":
		f = ofText(func(text string) string { return cases.Upper(language.Und).String(text) })
	case "ends-with":
		f = ofTwoTexts(strings.HasSuffix)
	case "string-join":
		f = define(2, 2, stringJoin)
	case "reverse":
		f = define(1, 1, func(c focus, args []*expr) []Node {
			nodes := slices.Clone(args[0].nodes(c))
			slices.Reverse(nodes)
			return nodes
		}).onNodes()
	case "matches":
		f = function{minArgs: 2, maxArgs: 3, build: matches}
	case "replace":
		f = function{minArgs: 3, maxArgs: 4, build: replace}
	default:
		return f, false
	}
	return f, true
}

func stringJoin(c focus, args []*expr) string {
	values, separator := texts(c, args[0]), args[1].asText(c)
	if !c.allows(len(values) * len(separator)) {
		return ""
	}
	return strings.Join(values, separator)
}

func matches(args []*expr) (*expr, error) {
	pattern, err := regularExpression(args[1], args[2:])
	return &expr{boolean: func(c focus) bool {
		compiled := pattern(c)
		return compiled != nil && compiled.MatchString(args[0].asText(c))
	}}, err
}

func replace(args []*expr) (*expr, error) {
	pattern, err := regularExpression(args[1], args[3:])
	return &expr{text: func(c focus) string {
		compiled := pattern(c)
		if compiled == nil {
			return ""
		}
		text, template := args[0].asText(c), replacementTemplate(args[2].asText(c), compiled.NumSubexp())
		// An upper bound of what the replacements add: matches do not overlap, so each reference repeats the text at most once.
		size := strings.Count(template, "$") * len(text)
		if len(template) > 0 && len(text) > c.doc.Size()/len(template) {
			compiled.ReplaceAllStringFunc(text, func(string) string {
				size += len(template)
				return ""
			})
		}
		if !c.allows(size) {
			return ""
		}
		return compiled.ReplaceAllString(text, template)
	}}, err
}

// replacementTemplate converts a replacement of XPath for package regexp, which would read $1a as a group named 1a.
func replacementTemplate(replacement string, groups int) string {
	pairs := []string{`\\`, `\`, `\$`, `$$`, `$$`, `$$`}
	for group := groups; group >= 0; group-- {
		pairs = append(pairs, "$"+strconv.Itoa(group), "${"+strconv.Itoa(group)+"}")
	}
	return strings.NewReplacer(pairs...).Replace(replacement)
}

// regularExpression compiles a pattern with optional flags, once if both are literals. The returned function gives nil after an error.
func regularExpression(pattern *expr, flags []*expr) (func(focus) *regexp.Regexp, error) {
	compile := func(c focus) (*regexp.Regexp, error) {
		source := pattern.asText(c)
		if len(flags) > 0 {
			letters := flags[0].asText(c)
			if strings.Trim(letters, "ims") != "" {
				return nil, errors.New("the supported flags are i, m and s")
			}
			source = "(?" + letters + ")" + source
		}
		return regexp.Compile(source)
	}
	if pattern.constant && (len(flags) == 0 || flags[0].constant) {
		compiled, err := compile(focus{})
		return func(focus) *regexp.Regexp { return compiled }, err
	}
	return func(c focus) *regexp.Regexp {
		compiled, err := compile(c)
		if err != nil && c.err == nil {
			c.err = fmt.Errorf("%.200s", err.Error()) // it quotes the pattern, which comes from the document
		}
		return compiled
	}, nil
}
