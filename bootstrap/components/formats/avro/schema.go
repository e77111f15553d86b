package avro

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/avro"
)

// maxSchemaSize bounds the text of a schema together with those that it refers to.
const maxSchemaSize = 4 << 20

var errLargeSchema = fmt.Errorf("the schema is larger than %d MiB", maxSchemaSize>>20)

// schema is one type of an Avro schema. A recursive type is a cycle. It is read-only after parsing.
type schema struct {
	// base is the name of a primitive type, or record, enum, array, map, fixed or union.
	base string
	// name is the full name of a record, an enum or a fixed, and otherwise base.
	name string
	// logical is the logical type, or "" if there is none or the specification says to ignore it.
	logical string

	fields     []field
	fieldNames map[string]bool
	symbols    []string
	// element is the type of the items of an array, or of the values of a map.
	element *schema
	union   *union
	size    int
	// precision and scale are those of a decimal.
	precision, scale int
}

type field struct {
	name   string
	schema *schema
	// fallback is nil if the field has no default.
	fallback *fallback
}

func (s *schema) hasField(name string) bool { return s.fieldNames[name] }

// parseSchema is parseWritersSchema for a file of the user, in which any mistake is reported at once.
func parseSchema(texts ...string) (*schema, error) {
	parsed, err := parseWritersSchema(texts...)
	if err != nil {
		return nil, err
	}
	var cache avro.SchemaCache
	for _, text := range texts {
		if _, err := cache.Parse(text, avro.WithLaxNames(nil)); err != nil {
			return nil, explainInvalid(text, err)
		}
	}
	return parsed, nil
}

// parseWritersSchema parses the last text. The others define the names that it refers to, each after those that it needs itself. A default that
// does not fit its field is an error only for a value that needs it.
func parseWritersSchema(texts ...string) (*schema, error) {
	if sizeOf(texts) > maxSchemaSize {
		return nil, errLargeSchema
	}
	var cache avro.SchemaCache
	var root *avro.SchemaNode
	c := compiler{definitions: map[string]*avro.SchemaNode{}, compiled: map[string]*schema{}}
	for _, text := range texts {
		relaxed, err := relax(text)
		if err != nil {
			return nil, err
		}
		parsed, err := cache.Parse(relaxed, avro.WithLaxNames(nil)) // older writers have allowed names such as order-id
		if err != nil {
			return nil, explainInvalid(text, err)
		}
		root = parsed.Root()
		c.collect(root)
	}
	compiled := c.compile(root, "")
	return compiled, c.err
}

// explainInvalid replaces the library's error for a text that is not JSON by one with the line.
func explainInvalid(text string, err error) error {
	if syntax, is := errors.AsType[*json.SyntaxError](json.Unmarshal([]byte(text), new(json.RawMessage))); is {
		return fmt.Errorf("the schema is not valid JSON: line %d: %w", 1+strings.Count(text[:max(syntax.Offset-1, 0)], "\n"), syntax)
	}
	return fmt.Errorf("the schema is not valid: %w", err)
}

func sizeOf(texts []string) (size int) {
	for _, text := range texts {
		size += len(text)
	}
	return size
}

// compiler turns the library's description of a schema, in which a named type is defined once and otherwise named, into a schema.
type compiler struct {
	// Both maps have full names as their keys.
	definitions map[string]*avro.SchemaNode
	compiled    map[string]*schema
	err         error
}

var primitives = []string{"null", "boolean", "int", "long", "float", "double", "bytes", "string"}

func isDefinition(node *avro.SchemaNode) bool {
	return node.Name != "" && slices.Contains([]string{"record", "error", "enum", "fixed"}, node.Type)
}

func fullName(name, namespace string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return strings.TrimPrefix(name, ".")
	}
	return namespace + "." + name
}

func (c *compiler) collect(node *avro.SchemaNode) {
	if isDefinition(node) {
		c.definitions[fullName(node.Name, node.Namespace)] = node
	}
	switch node.Type {
	case "record", "error":
		for i := range node.Fields {
			c.collect(&node.Fields[i].Type)
		}
	case "union":
		for i := range node.Branches {
			c.collect(&node.Branches[i])
		}
	case "array", "map":
		if element := elementOf(node); element != nil {
			c.collect(element)
		}
	}
}

// elementOf returns nil unless the node is an array or a map.
func elementOf(node *avro.SchemaNode) *avro.SchemaNode {
	switch node.Type {
	case "array":
		return node.Items
	case "map":
		return node.Values
	}
	return nil
}

// compile converts a node that stands in a type of this namespace.
func (c *compiler) compile(node *avro.SchemaNode, namespace string) *schema {
	switch {
	case isDefinition(node):
		return c.named(fullName(node.Name, node.Namespace))
	case slices.Contains(primitives, node.Type):
		return c.describe(node, node.Type)
	case elementOf(node) != nil:
		return &schema{base: node.Type, name: node.Type, element: c.compile(elementOf(node), namespace)}
	case node.Type == "union" && node.Branches != nil:
		branches := make([]*schema, len(node.Branches))
		for i := range branches {
			branches[i] = c.compile(&node.Branches[i], namespace)
		}
		return &schema{base: node.Type, name: node.Type, union: newUnion(branches)}
	case c.definitions[fullName(node.Type, namespace)] != nil:
		return c.named(fullName(node.Type, namespace))
	}
	return c.named(node.Type)
}

func (c *compiler) named(name string) *schema {
	if known := c.compiled[name]; known != nil {
		return known
	}
	node := c.definitions[name]
	if node == nil {
		c.err = fmt.Errorf("the schema does not define the type %.200q", name)
		return &schema{base: "null", name: name}
	}
	s := c.describe(node, name)
	c.compiled[name] = s
	if node.Type != "record" && node.Type != "error" {
		return s
	}
	// A union inside a recursive record needs the names of all its fields.
	s.base, s.fields, s.fieldNames = "record", make([]field, len(node.Fields)), map[string]bool{}
	for i := range node.Fields {
		s.fields[i].name = node.Fields[i].Name
		s.fieldNames[node.Fields[i].Name] = true
	}
	namespace := name[:max(strings.LastIndexByte(name, '.'), 0)]
	for i := range node.Fields {
		s.fields[i].schema = c.compile(&node.Fields[i].Type, namespace)
		if text, has := node.Fields[i].Props[defaultProperty].(string); has {
			s.fields[i].fallback = newFallback(s.fields[i].schema, text)
		}
	}
	return s
}

// describe returns a schema without the types inside it.
func (c *compiler) describe(node *avro.SchemaNode, name string) *schema {
	s := &schema{base: node.Type, name: name, symbols: node.Symbols, size: node.Size, precision: node.Precision, scale: node.Scale}
	if node.OkLogicalType() {
		s.logical = node.LogicalType
	}
	if s.logical == "decimal" && s.scale > maxDigits {
		c.err = fmt.Errorf("the schema has a decimal with a scale above %d", maxDigits)
	}
	return s
}
