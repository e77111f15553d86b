package xml

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/redpanda-data/benthos/v4/public/bloblang"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/dom"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/xmljson"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/xpath"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/builtins"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/exact"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/internal/charset"
)

// init adds the methods to the global Bloblang environment, the only one that interpolations use.
func init() {
	text, spec := bloblang.NewStringParam, bloblang.NewPluginSpec
	namespaces := bloblang.NewAnyParam("namespaces").Default(map[string]any{})
	numbers, ifAmbiguous := text("numbers").Optional(), text("if_ambiguous").Optional()
	for name, method := range map[string]struct {
		spec *bloblang.PluginSpec
		make bloblang.MethodConstructorV2
	}{
		"xpath":      {spec().Param(text("path")).Param(namespaces).Param(numbers).Param(ifAmbiguous).Param(text("matches").Optional()), newXPath(false)},
		"xpath_all":  {spec().Param(text("path")).Param(namespaces).Param(numbers).Param(ifAmbiguous).Param(text("matches").Optional()), newXPath(true)},
		"xpath_xml":  {spec().Param(text("path")).Param(namespaces), newXPathXML},
		"xml_append": {spec().Param(text("path")).Param(bloblang.NewAnyParam("documents")).Param(namespaces), newXMLAppend},
	} {
		builtins.AddMethod(name, method.spec, method.make)
	}
	// These replace the methods of Redpanda Connect, which a program may import. A Benthos file keeps its sorted elements.
	parse := spec().Param(bloblang.NewBoolParam("cast").Default(false)).Param(bloblang.NewAnyParam("lists").Default([]any{}))
	registerWithPart("parse_xml", parse.Param(text("form").Optional()).Param(numbers).Param(ifAmbiguous), newParseXML)
	registerWithPart("format_xml", spec().Param(text("indent").Default("")), newFormatXML(message.OutlineIn))
	registerWithPart(string(exact.Benthos)+"format_xml", spec().Param(text("indent").Default("")), newFormatXML(func(context.Context) string { return "" }))
}

// partMethod is a method that also gets the context of the part.
type partMethod func(part context.Context, value any) (any, error)

func registerWithPart(name string, spec *bloblang.PluginSpec, construct func(*bloblang.ParsedParams) (partMethod, error)) {
	bloblang.MustRegisterAdvancedMethod(name, spec, func(args *bloblang.ParsedParams) (bloblang.AdvancedMethod, error) {
		method, err := construct(args)
		return func(ctx *bloblang.ExecContext, function *bloblang.ExecFunction) (any, error) {
			return builtins.Target{Context: ctx, Function: function}.Call(func(value any) (any, error) { return method(builtins.PartOf(ctx), value) })
		}, err
	})
}

// parseValue parses the target of a method. A string is text already, so the encoding in its declaration no longer applies.
func parseValue(value any, parse func(string) (*dom.Document, error)) (*dom.Document, error) {
	if text, is := value.(string); is && utf8.ValidString(text) && !strings.Contains(text, "\x00") {
		return parse(strings.TrimPrefix(text, charset.BOM))
	}
	content, err := bloblang.ValueAsBytes(value)
	if err != nil {
		return nil, err
	}
	text, err := dom.Decode(content)
	if err != nil {
		return nil, err
	}
	return parse(text)
}

// choice reads an argument that is one of some words, by default the first.
func choice[T ~string](args *bloblang.ParsedParams, name string, words ...T) (T, error) {
	given, err := args.GetOptionalString(name)
	if err != nil || given == nil {
		return words[0], err
	}
	if !slices.Contains(words, T(*given)) {
		return words[0], fmt.Errorf("%s: unknown value %q; use one of %s", name, *given, words)
	}
	return T(*given), nil
}

func newParseXML(args *bloblang.ParsedParams) (partMethod, error) {
	cast, castErr := args.GetBool("cast")
	form, formErr := choice(args, "form", xmljson.Auto, xmljson.Simple, xmljson.Ordered, xmljson.Lossy)
	numbers, numbersErr := choice(args, "numbers", numbersExact, numbersAll)
	ifAmbiguous, ambiguousErr := choice(args, "if_ambiguous", choiceFail, choiceGuess)
	lists, listsErr := args.Get("lists")
	options := xmljson.Options{Form: form, Cast: cast, CastAll: numbers == numbersAll}
	names, valid := lists.([]any)
	for _, name := range names {
		text, is := name.(string)
		valid = valid && is
		options.Lists = append(options.Lists, text)
	}
	if !valid {
		return nil, errors.New(`lists must be a list of element names, such as ["item"]`)
	}
	if err := errors.Join(castErr, formErr, numbersErr, ambiguousErr, listsErr, options.Check()); err != nil {
		return nil, err
	}
	return func(part context.Context, value any) (any, error) {
		doc, err := parseValue(guessUTF8(value, ifAmbiguous), dom.ParseTolerant)
		if err != nil {
			return nil, err
		}
		text, err := xmljson.ToJSON(doc, options)
		if err == nil {
			err = budget.CheckXML(message.ParsedSize(text))
		}
		if err != nil {
			return nil, err
		}
		message.AddOutline(part, text)
		decoder := json.NewDecoder(bytes.NewReader(text))
		decoder.UseNumber()
		var result any
		err = decoder.Decode(&result)
		return result, err
	}, nil
}

// newFormatXML returns the constructor of a method that writes the elements in the order of a part's outline.
func newFormatXML(outline func(part context.Context) string) func(*bloblang.ParsedParams) (partMethod, error) {
	return func(args *bloblang.ParsedParams) (partMethod, error) {
		indent, err := args.GetString("indent")
		return func(part context.Context, value any) (any, error) {
			text, err := xmljson.ToXML(xmljson.Arrange(value, outline(part)), indent)
			return string(text), err
		}, errors.Join(err, xmljson.CheckIndent(indent))
	}
}

// newXPath returns the constructor of xpath, or with all of xpath_all.
func newXPath(all bool) bloblang.MethodConstructorV2 {
	return func(args *bloblang.ParsedParams) (bloblang.Method, error) {
		path, pathErr := compileArguments(args)
		numbers, numbersErr := choice(args, "numbers", numbersDecimal, numbersExact, numbersAll)
		ifAmbiguous, ambiguousErr := choice(args, "if_ambiguous", choiceFail, choiceGuess)
		matches, matchesErr := choice(args, "matches", matchesChecked, matchesAny)
		if err := errors.Join(pathErr, numbersErr, ambiguousErr, matchesErr); err != nil {
			return nil, err
		}
		return func(value any) (any, error) {
			doc, err := parseValue(guessUTF8(value, ifAmbiguous), parseForXPath)
			if err != nil {
				return nil, err
			}
			values, err := evaluate(path, doc, all, numbers, matches)
			switch {
			case err != nil:
				return nil, err
			case all:
				return values, nil
			case len(values) == 0:
				return nil, nil // null is a value here
			}
			return values[0], nil
		}, nil
	}
}

func compileArguments(args *bloblang.ParsedParams) (*xpath.Expression, error) {
	source, pathErr := args.GetString("path")
	given, namespacesErr := args.Get("namespaces")
	if err := errors.Join(pathErr, namespacesErr); err != nil {
		return nil, err
	}
	prefixes, valid := given.(map[string]any)
	namespaces := map[string]string{}
	for prefix, uri := range prefixes {
		text, is := uri.(string)
		valid = valid && is
		namespaces[prefix] = text
	}
	if !valid {
		return nil, errors.New(`namespaces must be an object of prefixes, such as {"o": "urn:orders"}`)
	}
	return xpath.Compile(source, namespaces)
}

// evaluate returns the value of an expression, or the text of the first or of all nodes that it selects. Strings are copied, so that they
// do not keep the whole document in memory.
func evaluate(path *xpath.Expression, doc *dom.Document, all bool, numbers, matches string) ([]any, error) {
	switch numbers {
	case numbersAll:
		path = path.WithPlusSign()
	case numbersDecimal:
		path = path.WithDecimals()
	}
	result, err := path.Evaluate(doc)
	if err == nil && matches == matchesChecked {
		err = checkMatches(path, doc, result, all)
	}
	if err != nil {
		return nil, err
	}
	switch result := result.(type) {
	case []xpath.Node:
		if !all {
			result = result[:min(len(result), 1)]
		}
		values, size := make([]any, len(result)), 0
		for i, node := range result {
			text := node.Value(doc)
			size += len(text)
			if err := budget.CheckSize(int64(size)); err != nil {
				return nil, err
			}
			values[i] = strings.Clone(text)
		}
		return values, nil
	case float64:
		if numbers != numbersAll && (math.IsNaN(result) || math.IsInf(result, 0)) {
			return nil, fmt.Errorf("XPath %.200s returns %s: a value is missing, is not a number, or is divided by zero; append .catch(null) or .catch(0) if that is expected",
				path, xpath.FormatNumber(result))
		}
		if result == 0 {
			result = 0 // not -0
		}
		return []any{result}, nil
	case string:
		return []any{strings.Clone(result)}, nil
	default:
		return []any{result}, nil
	}
}
