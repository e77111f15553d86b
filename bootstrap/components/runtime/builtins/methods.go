package builtins

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
	"golang.org/x/text/cases"
	"golang.org/x/text/language"
	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/internal/charset"
)

// CheckedMethod is the name of a Bloblang method that returns its target, or fails if an interpolation would garble it.
const CheckedMethod = "understudy_checked"

// OfField before ts_parse or ts_strptime gives a method whose errors name its target. The plain ones cannot, but check a constant early.
const OfField = "understudy_"

// init replaces the methods of Bloblang that silently change text that is not UTF-8, long numbers, values that JSON cannot hold, dates
// that do not exist, times in unknown zones, or their own target. Like those in bloblang.go they are registered globally, because
// interpolations know no other environment.
// TestMethodsDoNotGarble and TestMappingsConcurrently find what is missing here.
func init() {
	originals := bloblang.NewEnvironment() // a copy
	spec := bloblang.NewPluginSpec
	title := func(text string) string { return cases.Title(language.English).String(text) }
	for name, method := range map[string]bloblang.Method{
		"uppercase": mapText(strings.ToUpper), "lowercase": mapText(strings.ToLower), "capitalize": mapText(title),
		"reverse": reverse, "string": toString, "bytes": toBytes, "sum": sum, "max": extreme(true), "min": extreme(false),
	} {
		ReplaceMethod(name, spec(), func(*bloblang.ParsedParams) (bloblang.Method, error) { return method, nil })
	}
	must(0, bloblang.RegisterMethodV2(CheckedMethod, spec().Static(), func(*bloblang.ParsedParams) (bloblang.Method, error) { return checked, nil }))
	for name, keys := range map[string]message.RepeatedKeys{"parse_json": {}, "benthos_parse_json": {LastWins: true}} { // see exact.Benthos
		ReplaceMethod(name, spec().Param(bloblang.NewBoolParam("use_number").Default(false)), func(args *bloblang.ParsedParams) (bloblang.Method, error) {
			return newParseJSON(keys, args)
		})
	}
	for name, asText := range map[string]bool{"ts_strptime": false, "parse_timestamp_strptime": true} {
		must(0, bloblang.RegisterMethodV2(name, spec().Static().Param(bloblang.NewStringParam("format")), newStrptime(asText)))
	}
	for name, asText := range map[string]bool{"ts_parse": false, "parse_timestamp": true} {
		must(0, bloblang.RegisterMethodV2(name, spec().Static().Param(bloblang.NewStringParam("format")), newParseTime(asText)))
	}
	ReplaceMethod(OfField+"ts_strptime", spec().Param(bloblang.NewStringParam("format")), newStrptime(false))
	ReplaceMethod(OfField+"ts_parse", spec().Param(bloblang.NewStringParam("format")), newParseTime(false))
	must(0, bloblang.RegisterAdvancedMethod("number", spec().Param(bloblang.NewFloat64Param("default").Optional()), newNumber))
	registerWithQuery("unique", "emit", true, unique)
	registerWithQuery("sort", "compare", true, sortWith)
	registerWithQuery("sort_by", "query", false, sortBy)

	formatJSON := spec().Param(bloblang.NewStringParam("indent").Default("    ")).
		Param(bloblang.NewBoolParam("no_indent").Default(false)).Param(bloblang.NewBoolParam("escape_html").Default(true))
	ofTarget := func(method bloblang.Method) func(any, []any) (any, error) {
		return func(target any, _ []any) (any, error) { return method(target) }
	}
	clone := func(v any, _ []any) (any, error) { return message.Clone(v), nil }
	for _, m := range []struct {
		name, arguments string
		spec            *bloblang.PluginSpec
		// prepare checks the target, and returns what the original method gets.
		prepare func(target any, arguments []any) (any, error)
	}{
		{"format_json", "this.index(1), this.index(2), this.index(3)", formatJSON, checkFormatJSON},
		{"format_yaml", "", spec(), prepareFormatYAML},
		// These change lists and objects inside of their target, which may be a constant of the mapping that all messages share.
		{"merge", "this.index(1)", spec().Param(bloblang.NewAnyParam("with")), clone},
		{"assign", "this.index(1)", spec().Param(bloblang.NewAnyParam("with")), clone},
		{"squash", "", spec(), clone},
		// With a constant namespace all calls write to one variable. An argument that is not constant makes a new method for each call.
		{
			"uuid_v5", "this.index(1)", spec().Param(bloblang.NewStringParam("ns").Default("00000000-0000-0000-0000-000000000000")),
			func(v any, _ []any) (any, error) { return v, nil },
		},
		{"unquote", "", spec(), ofTarget(mapText(func(text string) string { return text }))},
		{"parse_yaml", "", spec(), ofTarget(bloblang.BytesMethod(checkYAML))},
	} {
		original := sync.OnceValue(func() *bloblang.Executor { // lazily, for the start time of each command
			return must(originals.Parse("root = this.index(0)." + m.name + "(" + m.arguments + ")"))
		})
		ReplaceMethod(m.name, m.spec, func(args *bloblang.ParsedParams) (bloblang.Method, error) {
			return func(target any) (any, error) {
				target, err := m.prepare(target, args.AsSlice())
				if err != nil {
					return nil, err
				}
				return QueryValue(original(), append([]any{target}, args.AsSlice()...))
			}, nil
		})
	}
}

// mapText returns a method that changes a string or bytes, which must be UTF-8.
func mapText(change func(string) string) bloblang.Method {
	return func(target any) (any, error) {
		switch target := target.(type) {
		case string:
			if !utf8.ValidString(target) {
				_, err := charset.Text([]byte(target))
				return nil, err
			}
			return change(target), nil
		case []byte:
			text, err := charset.Text(target)
			return []byte(change(string(text))), err
		}
		return nil, notText(target)
	}
}

func reverse(target any) (any, error) {
	if content, isBytes := target.([]byte); isBytes {
		content = slices.Clone(content)
		slices.Reverse(content)
		return content, nil
	}
	return mapText(func(text string) string {
		runes := []rune(text)
		slices.Reverse(runes)
		return string(runes)
	})(target)
}

// toString keeps bytes that are not UTF-8 as they are, because that loses nothing. The methods that would lose something refuse them.
func toString(target any) (any, error) {
	if content, isBytes := target.([]byte); isBytes {
		if text, marked := bytes.CutPrefix(content, []byte(charset.BOM)); marked && utf8.Valid(text) {
			content = text
		}
		return string(content), nil
	}
	if err := message.CheckContainer(target); err != nil {
		return nil, err
	}
	return bloblang.ValueToString(target), nil
}

func toBytes(target any) (any, error) {
	if _, isBytes := target.([]byte); isBytes {
		return target, nil
	}
	if err := message.CheckContainer(target); err != nil {
		return nil, err
	}
	return []byte(bloblang.ValueToString(target)), nil
}

func checked(target any) (any, error) {
	if _, isFloat := target.(float64); isFloat {
		return target, message.CheckValue(target)
	}
	return target, message.CheckContainer(target)
}

func newParseJSON(keys message.RepeatedKeys, args *bloblang.ParsedParams) (bloblang.Method, error) {
	useNumber, err := args.GetBool("use_number")
	return bloblang.BytesMethod(func(content []byte) (any, error) {
		value, err := keys.ParseJSON(content, !useNumber)
		if err != nil {
			return nil, fmt.Errorf("failed to parse value as JSON: %w", err)
		}
		return value, nil
	}), err
}

// checkFormatJSON takes the arguments indent, no_indent and escape_html.
func checkFormatJSON(target any, arguments []any) (any, error) {
	if indent, _ := arguments[0].(string); arguments[1] != true {
		if err := message.CheckWrittenSize(target, len(indent)); err != nil {
			return nil, err
		}
	}
	return target, message.CheckValue(target)
}

// checkYAML refuses YAML of which parse_yaml would drop a document or round a number. Syntax errors are left to parse_yaml.
func checkYAML(content []byte) (any, error) {
	text, err := charset.Text(content)
	if err != nil {
		return nil, err
	}
	if err := budget.CheckYAML(text); err != nil {
		return nil, err
	}
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	var first yaml.Node
	if decoder.Decode(&first) != nil {
		return text, nil //nolint:nilerr // see above
	}
	for {
		var next yaml.Node
		err := decoder.Decode(&next)
		if errors.Is(err, io.EOF) {
			return text, errors.Join(message.CheckYAMLSize(&first), checkYAMLNumbers(&first))
		}
		if err != nil || len(next.Content) > 0 && next.Content[0].Tag != "!!null" {
			return nil, errors.New("there is more content after the first document; split the documents first")
		}
	}
}

func checkYAMLNumbers(node *yaml.Node) error {
	if node.Tag == "!!float" && strings.ContainsAny(node.Value, "0123456789") {
		if _, exact := message.ExactFloat(strings.ReplaceAll(node.Value, "_", "")); !exact {
			return fmt.Errorf("the number in line %d has more digits than a 64-bit float keeps; have the sender put it in quotes", node.Line)
		}
	}
	for _, child := range node.Content {
		if err := checkYAMLNumbers(child); err != nil {
			return err
		}
	}
	return nil
}

// prepareFormatYAML returns a copy of a value in which the numbers of parsed JSON are numbers for package yaml, which would write them as
// strings.
func prepareFormatYAML(target any, _ []any) (any, error) {
	const indent = 4
	if err := message.CheckWrittenSize(target, indent); err != nil {
		return nil, err
	}
	return message.MapNumbers(message.Clone(target), func(number json.Number) any { return &yaml.Node{Kind: yaml.ScalarNode, Value: string(number)} }), nil
}
