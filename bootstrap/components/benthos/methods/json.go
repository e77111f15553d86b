package methods

import (
	"errors"

	"github.com/redpanda-data/benthos/v4/public/bloblang"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/jsontree"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/plainxml"
)

// jsonMethods work on JSON text and return text, so that keys keep their order and numbers their digits.
func jsonMethods() map[string]method {
	return map[string]method{
		"json_path": {params(bloblang.NewStringParam("path"), bloblang.NewBoolParam("optional").Default(false)), newJSONPath},
		"json_items": onJSON(func(document any) (any, error) {
			switch document := document.(type) {
			case *jsontree.Object:
				return []any{jsontree.Text(document)}, nil
			case *jsontree.Array:
				items := make([]any, len(document.Items))
				for i, item := range document.Items {
					items[i] = jsontree.Text(item)
				}
				return items, nil
			}
			return nil, errors.New("the JSON is neither an array nor an object")
		}),
		"json_fields": onObject(func(object *jsontree.Object) any {
			fields := map[string]any{}
			for i, value := range jsontree.Children(object) {
				fields[object.Keys()[i]] = textOrNull(value)
			}
			return fields
		}),
		"json_keys": onObject(func(object *jsontree.Object) any {
			keys := make([]any, len(object.Keys()))
			for i, key := range object.Keys() {
				keys[i] = key
			}
			return keys
		}),
		"json_rows_to_xml":  rowsToXML(),
		"json_to_plain_xml": withRoot(plainxml.FromJSON),
		"plain_xml_to_json": withRoot(plainxml.ToJSON),
		"yaml_to_json": onBytes(func(text []byte) (any, error) {
			document, err := jsontree.ParseYAML(text)
			return string(jsontree.Append(nil, document)), err
		}),
	}
}

// withRoot defines a conversion whose parameter is the name of the root element.
func withRoot(convert func(text []byte, root string) ([]byte, error)) method {
	return method{params(bloblang.NewStringParam("root")), func(args *bloblang.ParsedParams) (bloblang.Method, error) {
		root, err := args.GetString("root")
		return bloblang.BytesMethod(func(text []byte) (any, error) {
			result, err := convert(text, root)
			return string(result), err
		}), err
	}}
}

func textOrNull(value any) any {
	if value == nil {
		return nil
	}
	return jsontree.Text(value)
}

func onJSON(apply func(document any) (any, error)) method {
	return onBytes(func(text []byte) (any, error) {
		document, err := jsontree.Parse(text)
		if err != nil {
			return nil, err
		}
		return apply(document)
	})
}

func onObject(apply func(*jsontree.Object) any) method {
	return onJSON(func(document any) (any, error) {
		object, is := document.(*jsontree.Object)
		if !is {
			return nil, errors.New("the JSON is not an object")
		}
		return apply(object), nil
	})
}

func newJSONPath(args *bloblang.ParsedParams) (bloblang.Method, error) {
	source, sourceErr := args.GetString("path")
	optional, optionalErr := args.GetBool("optional")
	path, err := jsontree.CompilePath(source)
	if err := errors.Join(sourceErr, optionalErr, err); err != nil {
		return nil, err
	}
	return onJSON(func(document any) (any, error) {
		value, err := path.Select(document)
		if optional && errors.Is(err, jsontree.ErrNotFound) {
			err = nil
		}
		return textOrNull(value), err
	}).build(args)
}
