package xml

import (
	"errors"
	"fmt"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
)

// init adds the methods to the global Bloblang environment, the only one that interpolations use.
func init() {
	text, flag, spec := bloblang.NewStringParam, bloblang.NewBoolParam, bloblang.NewPluginSpec
	namespaces := bloblang.NewAnyParam("namespaces").Default(map[string]any{})
	for name, method := range map[string]struct {
		spec *bloblang.PluginSpec
		make bloblang.MethodConstructorV2
	}{
		"parse_xml": {spec().Param(flag("cast").Default(false)).Param(bloblang.NewAnyParam("lists").Default([]any{})), newParseXML},
		"format_xml": {
			spec().Param(text("indent").Default("")), func(args *bloblang.ParsedParams) (bloblang.Method, error) {
				indent, err := args.GetString("indent")
				return func(value any) (any, error) {
					text, err := formatXML(value, indent)
					return string(text), err
				}, err
			},
		},
		"xpath":     {spec().Param(text("path")).Param(namespaces), newXPath(false)},
		"xpath_all": {spec().Param(text("path")).Param(namespaces), newXPath(true)},
	} {
		if err := bloblang.RegisterMethodV2(name, method.spec, method.make); err != nil {
			panic(fmt.Sprintf("%s: %v", name, err)) // only the text above could be wrong
		}
	}
}

func newParseXML(args *bloblang.ParsedParams) (bloblang.Method, error) {
	cast, err := args.GetBool("cast")
	if err != nil {
		return nil, err
	}
	given, err := args.Get("lists")
	if err != nil {
		return nil, err
	}
	names, ok := given.([]any)
	var lists []string
	for _, name := range names {
		one, is := name.(string)
		ok = ok && is
		lists = append(lists, one)
	}
	if !ok {
		return nil, errors.New("lists: want names of elements, say [\"item\"]")
	}
	return bloblang.BytesMethod(func(content []byte) (any, error) { return parseXML(content, cast, lists) }), nil
}

// newXPath gives the first value that an expression finds, or null, or a list of all.
func newXPath(all bool) bloblang.MethodConstructorV2 {
	return func(args *bloblang.ParsedParams) (bloblang.Method, error) {
		expression, err := args.GetString("path")
		if err != nil {
			return nil, err
		}
		given, err := args.Get("namespaces")
		if err != nil {
			return nil, err
		}
		prefixes, ok := given.(map[string]any)
		namespaces := map[string]string{}
		for prefix, uri := range prefixes {
			one, is := uri.(string)
			ok = ok && is
			namespaces[prefix] = one
		}
		if !ok {
			return nil, errors.New("namespaces: want an object of prefixes, say {\"o\": \"urn:orders\"}")
		}
		p, err := compilePath(expression, namespaces)
		if err != nil {
			return nil, err
		}
		return bloblang.BytesMethod(func(content []byte) (any, error) {
			values, err := p.values(content)
			switch {
			case err != nil:
				return nil, err
			case all:
				return values, nil
			case len(values) == 0:
				return nil, nil //nolint:nilnil // null is a value here
			}
			return values[0], nil
		}), nil
	}
}
