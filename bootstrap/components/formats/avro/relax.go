package avro

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
)

const (
	// defaultProperty holds the JSON text of a field's default in a relaxed schema.
	defaultProperty = "understudy.default"
	// maxPrecision is the highest precision that the library accepts. It is far above maxDigits.
	maxPrecision = 1 << 16
	// maxNameSize bounds a name with its namespace. Each type inside it gets a copy of that namespace.
	maxNameSize = 1000
)

// relax rewrites a schema so that the library does not refuse it for something that has no effect on the binary form. Other implementations
// accept such schemas, and the user cannot change them. A text that is not JSON is returned as it is.
func relax(text string) (string, error) {
	tree, isJSON := parseTree(text)
	if !isJSON {
		return text, nil
	}
	if err := relaxNode(tree); err != nil {
		return "", err
	}
	relaxed, err := json.Marshal(tree)
	return string(relaxed), err
}

func parseTree(text string) (tree any, isJSON bool) {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	isJSON = json.Valid([]byte(text)) && decoder.Decode(&tree) == nil
	return tree, isJSON
}

// relaxNode takes a type, a field, or a list of either.
func relaxNode(node any) error {
	children, _ := node.([]any)
	if object, is := node.(map[string]any); is {
		name, _ := object["name"].(string)
		namespace, _ := object["namespace"].(string)
		if len(name)+len(namespace) > maxNameSize {
			return fmt.Errorf("the schema has a name of more than %d bytes", maxNameSize)
		}
		relaxAttributes(object)
		children = []any{object["type"], object["items"], object["values"], object["fields"]}
	}
	for _, child := range children {
		if err := relaxNode(child); err != nil {
			return err
		}
	}
	return nil
}

func relaxAttributes(node map[string]any) {
	for _, key := range []string{"doc", "aliases", "order", defaultProperty} {
		delete(node, key)
	}
	if node["namespace"] == nil {
		delete(node, "namespace")
	}
	if value, has := node["default"]; has {
		text, _ := json.Marshal(value) // it was JSON before
		node[defaultProperty] = string(text)
		delete(node, "default")
	}
	if node["logicalType"] == "decimal" {
		relaxDecimal(node)
	}
}

// relaxDecimal makes an invalid decimal its underlying type, as the specification demands.
func relaxDecimal(node map[string]any) {
	precision, scale := wholeNumber(node["precision"]), 0.0
	if given, has := node["scale"]; has {
		scale = wholeNumber(given)
	}
	size := wholeNumber(node["size"])
	overflows := node["type"] == "fixed" && size >= 0 && precision > math.Log10(2)*(8*size-1)
	if precision < 1 || scale < 0 || scale > precision || overflows {
		for _, key := range []string{"logicalType", "precision", "scale"} {
			delete(node, key)
		}
		return
	}
	node["precision"], node["scale"] = min(precision, maxPrecision), scale
}

// wholeNumber returns a negative number for anything but a whole number.
func wholeNumber(value any) float64 {
	number, _ := value.(json.Number)
	f, err := number.Float64()
	if err != nil || f != math.Trunc(f) {
		return -1
	}
	return f
}
