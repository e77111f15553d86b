package avro

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/google/uuid"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
	"github.com/understudy-ha/understudy/plugins/component"
)

// The work for one value is bounded, because plain values in nested unions can take exponential time to try.
const (
	baseSteps    = 1 << 16
	stepsPerByte = 16
)

var errManyTrials = component.Content(errors.New(`too many branches of unions have to be tried; name them, as in {"com.example.Order": {...}}`))

// encoder converts parsed JSON to the binary form.
type encoder struct {
	out   []byte
	depth int
	// steps is how many more values may be tried.
	steps int64
	meter *meter
}

// encode returns the binary form of a JSON text.
func encode(m *meter, s *schema, text []byte) ([]byte, error) {
	value, err := message.ParseJSON(text, false)
	if err != nil {
		return nil, component.Content(fmt.Errorf("the content cannot be read as JSON: %w", err))
	}
	e := encoder{out: []byte{}, steps: baseSteps + stepsPerByte*int64(len(text)), meter: m}
	if err := e.value(s, value); err != nil {
		return nil, err
	}
	return e.out, m.finish(e.out)
}

func (e *encoder) value(s *schema, value any) error {
	if e.steps--; e.steps < 0 {
		return errManyTrials
	}
	if err := e.meter.check(len(e.out)); err != nil {
		return err
	}
	if s.union != nil {
		return e.branch(s.union, value)
	}
	usual, rare := s.forms()
	if given := formOf(value); given != usual && given != rare {
		return misfit("it is %s, but the type %s needs %s", given, s.description(), usual)
	}
	switch value := value.(type) {
	case nil:
		return nil
	case bool:
		e.boolean(value)
		return nil
	case json.Number:
		return e.number(s, string(value))
	case string:
		return e.text(s, value)
	}
	if e.depth == maxDepth {
		return misfit("the value is nested deeper than %d levels", maxDepth)
	}
	e.depth++
	defer func() { e.depth-- }()
	if items, is := value.([]any); is {
		return e.array(s.element, items)
	}
	object, _ := value.(map[string]any) // no other form is left
	switch s.base {
	case "map":
		return e.entries(s.element, object)
	case "fixed":
		return e.duration(object)
	}
	return e.record(s, object)
}

func (s *schema) description() string {
	if s.logical != "" {
		return s.logical
	}
	return s.name
}

func (e *encoder) boolean(value bool) {
	if value {
		e.out = append(e.out, 1)
	} else {
		e.out = append(e.out, 0)
	}
}

func (e *encoder) number(s *schema, text string) error {
	switch {
	case s.logical == "decimal":
		data, err := decimalBytes(s, text)
		if err != nil {
			return err
		}
		return e.binary(s, data)
	case s.logical == "big-decimal":
		data, err := bigDecimalBytes(text)
		if err != nil {
			return err
		}
		return e.binary(s, data)
	case s.base == "float", s.base == "double":
		f, err := parseFloat(text, floatBits(s))
		e.float(s, f)
		return err
	}
	n, err := parseInteger(text)
	if err != nil {
		return err
	}
	return e.integer(s, n)
}

func (e *encoder) integer(s *schema, n int64) error {
	if s.base == "int" && int64(int32(n)) != n {
		return misfit("the number does not fit into the 32 bits of an int")
	}
	e.out = binary.AppendVarint(e.out, n)
	return nil
}

func (e *encoder) float(s *schema, f float64) {
	if s.base == "float" {
		e.out = binary.LittleEndian.AppendUint32(e.out, math.Float32bits(float32(f)))
	} else {
		e.out = binary.LittleEndian.AppendUint64(e.out, math.Float64bits(f))
	}
}

func (e *encoder) text(s *schema, text string) error {
	if s.logical == "uuid" {
		id, err := uuid.Parse(text)
		if err != nil || len(text) != len(id.String()) {
			return misfit("the string is no UUID with 32 digits and 4 hyphens")
		}
		if s.base == "fixed" {
			return e.binary(s, id[:])
		}
	}
	switch s.base {
	case "string":
		e.out = appendBytes(e.out, text)
		return nil
	case "enum":
		index := slices.Index(s.symbols, text)
		if index < 0 {
			return misfit("the string is none of the symbols of %s: %.200s", s.name, fmt.Sprint(s.symbols))
		}
		return e.integer(s, int64(index))
	case "float", "double":
		f, known := nonFinite(text)
		if !known {
			return misfit(`it is a string, but the type %s needs a number, or "NaN", "Infinity" or "-Infinity"`, s.base)
		}
		e.float(s, f)
		return nil
	case "int", "long":
		n, err := clocks[s.logical].parse(text)
		if err != nil {
			return err
		}
		return e.integer(s, n)
	}
	data, err := base64.StdEncoding.Strict().DecodeString(text)
	if err != nil {
		return misfit(`the string is not Base64, which the type %s needs; convert it with encode("base64")`, s.name)
	}
	return e.binary(s, data)
}

func (e *encoder) binary(s *schema, data []byte) error {
	switch {
	case s.base == "bytes":
		e.out = appendBytes(e.out, data)
	case len(data) != s.size:
		return misfit("it has %d bytes, but %s has %d", len(data), s.name, s.size)
	default:
		e.out = append(e.out, data...)
	}
	return nil
}

func (e *encoder) duration(object map[string]any) error {
	units := []string{"months", "days", "milliseconds"}
	for _, unit := range units {
		number, _ := object[unit].(json.Number)
		n, err := strconv.ParseUint(string(number), 10, 32)
		if err != nil || len(object) != len(units) {
			return misfit("a duration needs exactly months, days and milliseconds, each from 0 to %d", uint32(math.MaxUint32))
		}
		e.out = binary.LittleEndian.AppendUint32(e.out, uint32(n))
	}
	return nil
}

// beginBlock begins the only block of an array or a map. An empty one has no block.
func (e *encoder) beginBlock(count int) {
	if count > 0 {
		e.out = binary.AppendVarint(e.out, int64(count))
	}
}

func (e *encoder) array(element *schema, items []any) error {
	e.beginBlock(len(items))
	for i, item := range items {
		if err := e.value(element, item); err != nil {
			return below(strconv.Itoa(i), err)
		}
	}
	e.out = append(e.out, 0)
	return nil
}

// entries sorts the keys, so that equal values give equal bytes.
func (e *encoder) entries(element *schema, object map[string]any) error {
	e.beginBlock(len(object))
	for _, key := range slices.Sorted(maps.Keys(object)) {
		e.out = appendBytes(e.out, key)
		if err := e.value(element, object[key]); err != nil {
			return below(key, err)
		}
	}
	e.out = append(e.out, 0)
	return nil
}

func (e *encoder) record(s *schema, object map[string]any) error {
	if err := checkFields(s, object); err != nil {
		return err
	}
	for _, f := range s.fields {
		var err error
		if value, found := object[f.name]; found {
			err = e.value(f.schema, value)
		} else {
			err = e.absent(f)
		}
		if err != nil {
			return below(f.name, err)
		}
	}
	return nil
}

// checkFields returns an error if an object has a key that would be dropped.
func checkFields(s *schema, object map[string]any) error {
	known := 0
	for _, f := range s.fields {
		if _, found := object[f.name]; found {
			known++
		}
	}
	if known == len(object) {
		return nil
	}
	keys := slices.Sorted(maps.Keys(object))
	unknown := keys[slices.IndexFunc(keys, func(key string) bool { return !s.hasField(key) })]
	return below(unknown, misfit("%s has no such field; remove it in a mapping, or add it to the schema", s.name))
}

// absent writes a field for which an object has no key.
func (e *encoder) absent(f field) error {
	if f.fallback != nil {
		data, err := f.fallback.binary()
		if err != nil {
			return misfit("the field is missing, and its default cannot be written: %v", err)
		}
		e.out = append(e.out, data...)
		return nil
	}
	if u := f.schema.union; u != nil && len(u.usual[formNull]) > 0 {
		return e.inBranch(u, u.usual[formNull][0], nil)
	}
	return misfit("the field is missing, and has no default")
}

// branch writes a value of a union. A plain value must fit exactly one branch.
func (e *encoder) branch(u *union, value any) error {
	if index, inner, isWrapper := u.unwrap(value); isWrapper {
		return below(u.branches[index].name, e.inBranch(u, index, inner))
	}
	candidates := u.candidates(formOf(value))
	switch len(candidates) {
	case 0:
		return misfit("it is %s, but the union has only %.200s", formOf(value), u)
	case 1:
		return e.inBranch(u, candidates[0], value)
	}
	var fitting []int
	var reasons string
	for _, index := range candidates {
		end := len(e.out)
		switch err := e.inBranch(u, index, value); {
		case err == nil:
			fitting = append(fitting, index)
		case isMisfit(err):
			e.out = e.out[:end]
			reasons = fmt.Sprintf("%.600s", fmt.Sprintf("%s; as %s: %v", reasons, u.branches[index].name, err))
		default:
			return err
		}
	}
	switch len(fitting) {
	case 0:
		return misfit("it fits no branch of the union%s", reasons)
	case 1:
		return nil
	}
	return misfit("it fits several branches of the union (%.200s); name one, as in {%q: ...}", u.names(fitting), u.branches[fitting[0]].name)
}

func (e *encoder) inBranch(u *union, index int, value any) error {
	e.out = binary.AppendVarint(e.out, int64(index))
	return e.value(u.branches[index], value)
}
