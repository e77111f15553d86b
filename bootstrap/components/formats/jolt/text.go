package jolt

import (
	"encoding/json"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/jsontree"
)

// maxPadding is the largest width for which JOLT pads.
const maxPadding = 500

// javaText returns a value as JOLT sees it in keys and string functions. The number 19.00 is 19.0 there.
func javaText(value any) string {
	switch value := value.(type) {
	case nil:
		return "null"
	case long:
		return strconv.FormatInt(int64(value), 10)
	case json.Number:
		if f, is := fraction(value); is {
			return doubleText(f)
		}
	case *jsontree.Array:
		texts := make([]string, len(value.Items))
		for i, item := range value.Items {
			texts[i] = javaText(item)
		}
		return "[" + strings.Join(texts, ", ") + "]"
	case *jsontree.Object:
		texts := slices.Clone(value.Keys())
		for i, item := range jsontree.Children(value) {
			texts[i] += "=" + javaText(item)
		}
		return "{" + strings.Join(texts, ", ") + "}"
	}
	return jsontree.Text(value)
}

// fraction reads a number that is written with a point or an exponent.
func fraction(value any) (f float64, is bool) {
	written, _ := value.(json.Number)
	if !strings.ContainsAny(string(written), ".eE") {
		return 0, false
	}
	f, err := written.Float64()
	return f, err == nil
}

// codeUnits returns what Java counts in a string.
func codeUnits(text string) []uint16 { return utf16.Encode([]rune(text)) }

func onText(change func(string) string) function {
	return onEach(func(value any) (any, error) {
		text, is := value.(string)
		return resultIf(is, change(text))
	})
}

// join leaves out empty values. As in JOLT, the result ends with the separator if the last value is empty.
func join(first any, values []any) (any, error) {
	separator, is := first.(string)
	var out strings.Builder
	for i, value := range values {
		if value != nil && value != "" {
			if out.WriteString(javaText(value)); i < len(values)-1 {
				out.WriteString(separator)
			}
		}
	}
	return resultIf(is, out.String())
}

func split(arguments []any) (any, error) {
	arguments, _ = spread(arguments)
	source, is := itemAt(arguments, 0).(string)
	if !is {
		return nil, errNoResult
	}
	separator, err := regexp.Compile(source)
	if err != nil {
		return nil, err
	}
	if values, isList := spread(arguments[1:]); len(arguments) == 2 && isList && len(values) == 0 {
		return &jsontree.Array{}, nil
	}
	return onEach(func(value any) (any, error) {
		text, is := value.(string)
		if text == "" {
			return resultIf(is, &jsontree.Array{Items: []any{""}})
		}
		var pieces []any
		for _, piece := range separator.Split(text, -1) {
			pieces = append(pieces, piece)
		}
		for itemAt(pieces, len(pieces)-1) == "" {
			pieces = pieces[:len(pieces)-1]
		}
		return &jsontree.Array{Items: pieces}, nil
	})(arguments[1:])
}

func substring(values []any) (any, error) {
	text, _ := values[0].(string)
	start, hasStart := typeInt.only(itemAt(values, 1))
	end, hasEnd := typeInt.only(itemAt(values, 2))
	units := codeUnits(text)
	if len(values) != 3 || !hasStart || !hasEnd || start.whole < 0 || start.whole >= end.whole || int(end.whole) > len(units) {
		return nil, errNoResult
	}
	units = units[start.whole:end.whole]
	if text = string(utf16.Decode(units)); !slices.Equal(codeUnits(text), units) {
		return nil, errors.New("the range ends inside of a character")
	}
	return text, nil
}

func pad(combine func(text, padding string) string) func(any, []any) (any, error) {
	return func(first any, values []any) (any, error) {
		text, isText := first.(string)
		width, hasWidth := typeInt.only(itemAt(values, 0))
		filler, _ := itemAt(values, 1).(string)
		if !isText || !hasWidth || width.whole <= 0 || width.whole > maxPadding || len(codeUnits(filler)) != 1 {
			return nil, errNoResult
		}
		return combine(text, strings.Repeat(filler, max(0, int(width.whole)-len(codeUnits(text))))), nil
	}
}
