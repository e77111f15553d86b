package avro

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"sync"
)

// fallback is the default of a field.
type fallback struct {
	// value is parsed JSON in the form that the specification gives to defaults. It knows neither logical types nor wrappers.
	value any
	// binary returns the same bytes on every node.
	binary func() ([]byte, error)
}

// decimalText matches a number that stands by mistake where the bytes of a decimal belong. "0.00" would be written as 8083333.60.
var decimalText = regexp.MustCompile(`^-?\d+\.\d+$`)

// newFallback does not use the schema until the default is needed, so the schema may still be incomplete.
func newFallback(s *schema, text string) *fallback {
	value, _ := parseTree(text) // relax has written it
	return &fallback{value: value, binary: sync.OnceValues(func() ([]byte, error) {
		e := encoder{steps: baseSteps + stepsPerByte*int64(len(text)), meter: &meter{ctx: context.Background()}}
		err := e.defaultValue(s, value)
		return e.out, err
	})}
}

func (e *encoder) defaultValue(s *schema, value any) error {
	if e.steps--; e.steps < 0 || e.depth == maxDepth || len(e.out) > maxSchemaSize {
		return misfit("it is too large")
	}
	e.depth++
	defer func() { e.depth-- }()
	if s.union != nil {
		return e.defaultBranch(s.union, value)
	}
	switch value := value.(type) {
	case json.Number:
		if s.base == "float" || s.base == "double" {
			f, err := strconv.ParseFloat(string(value), floatBits(s))
			if err != nil {
				return misfit("the number is too large for a float of %d bits", floatBits(s))
			}
			e.float(s, f)
			return nil
		}
	case string:
		if s.base == "bytes" || s.base == "fixed" {
			return e.defaultBytes(s, value)
		}
	case []any:
		if s.base == "array" {
			return e.defaultItems(s.element, value)
		}
	case map[string]any:
		switch s.base {
		case "map":
			return e.defaultEntries(s.element, value)
		case "record":
			return e.defaultFields(s, value)
		}
	}
	underlying := *s
	underlying.logical = ""
	return e.value(&underlying, value)
}

// defaultBranch takes the first branch that fits.
func (e *encoder) defaultBranch(u *union, value any) error {
	start := len(e.out)
	var first error
	for i, branch := range u.branches {
		e.out = binary.AppendVarint(e.out[:start], int64(i))
		err := e.defaultValue(branch, value)
		if err == nil {
			return nil
		}
		if first == nil && branch.base != "null" {
			first = err
		}
	}
	if first != nil {
		return first
	}
	return misfit("it fits no branch of the union")
}

// defaultBytes takes a string with one character for each byte.
func (e *encoder) defaultBytes(s *schema, text string) error {
	if s.logical == "decimal" && (text == "" || decimalText.MatchString(text)) {
		return misfit(`the default of a decimal must be its bytes, such as "\u0000" for zero`)
	}
	var data []byte
	for _, character := range text {
		if character > math.MaxUint8 {
			return misfit(`it has a character above \u00ff, which is no byte`)
		}
		data = append(data, byte(character))
	}
	return e.binary(s, data)
}

func (e *encoder) defaultItems(element *schema, items []any) error {
	e.beginBlock(len(items))
	for _, item := range items {
		if err := e.defaultValue(element, item); err != nil {
			return err
		}
	}
	e.out = append(e.out, 0)
	return nil
}

func (e *encoder) defaultEntries(element *schema, object map[string]any) error {
	e.beginBlock(len(object))
	for _, key := range slices.Sorted(maps.Keys(object)) {
		e.out = appendBytes(e.out, key)
		if err := e.defaultValue(element, object[key]); err != nil {
			return err
		}
	}
	e.out = append(e.out, 0)
	return nil
}

func (e *encoder) defaultFields(s *schema, object map[string]any) error {
	for _, f := range s.fields {
		value, found := object[f.name]
		if !found && f.fallback != nil {
			value = f.fallback.value
		}
		if err := e.defaultValue(f.schema, value); err != nil {
			return below(f.name, err)
		}
	}
	return nil
}
