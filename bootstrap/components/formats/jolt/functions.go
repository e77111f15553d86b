package jolt

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/cases"
	"golang.org/x/text/language"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/jsontree"
)

// function is a function of the modify operations. It gets at least one argument.
type function func(arguments []any) (any, error)

// errNoResult means that a function does not apply to its arguments, which leaves the value unchanged. Other errors fail the message.
var errNoResult = errors.New("no result")

var functions = map[string]function{
	"toLower":   onText(func(text string) string { return cases.Lower(language.Und).String(text) }),
	"toUpper":   onText(func(text string) string { return cases.Upper(language.Und).String(text) }),
	"trim":      onText(func(text string) string { return strings.TrimFunc(text, func(c rune) bool { return c <= ' ' }) }),
	"concat":    onList(func(values []any) (any, error) { return join("", values) }),
	"join":      withFirst(join),
	"split":     split,
	"substring": onList(substring),
	"leftPad":   withFirst(pad(func(text, padding string) string { return padding + text })),
	"rightPad":  withFirst(pad(func(text, padding string) string { return text + padding })),

	"min": extreme(-1), "max": extreme(1), "abs": onEach(abs), "avg": onList(average),
	"intSum": onList(typeInt.sum), "longSum": onList(typeLong.sum), "doubleSum": onList(typeDouble.sum),
	"intSubtract": onList(typeInt.subtract), "longSubtract": onList(typeLong.subtract), "doubleSubtract": onList(typeDouble.subtract),
	"divide": onList(divide), "divideAndRound": withFirst(divideAndRound),

	"toInteger": onEach(typeInt.convert), "toLong": onEach(typeLong.convert), "toDouble": onEach(typeDouble.convert),
	"toBoolean": onEach(toBoolean),
	"toString":  onEach(func(value any) (any, error) { return javaText(value), nil }),

	"noop":      func([]any) (any, error) { return nil, errNoResult },
	"isPresent": func(arguments []any) (any, error) { return arguments[0], nil },
	"notNull":   func(arguments []any) (any, error) { return resultIf(arguments[0] != nil, arguments[0]) },
	"isNull":    func(arguments []any) (any, error) { return resultIf(arguments[0] == nil, nil) },

	"size":                   size,
	"firstElement":           onList(func(values []any) (any, error) { return values[0], nil }),
	"lastElement":            onList(func(values []any) (any, error) { return values[len(values)-1], nil }),
	"elementAt":              withFirst(elementAt),
	"toList":                 toList,
	"sort":                   onWhole(sortValues),
	"squashNulls":            nullSquasher(false),
	"recursivelySquashNulls": nullSquasher(true),
	"squashDuplicates":       onWhole(squashDuplicates),
}

func resultIf(applies bool, value any) (any, error) {
	if !applies {
		return nil, errNoResult
	}
	return value, nil
}

// itemAt returns nil for an index outside of the list.
func itemAt(values []any, i int) any {
	if i < 0 || i >= len(values) {
		return nil
	}
	return values[i]
}

// spread returns the operands of a function: one array means the same as its items, and one null means none.
func spread(arguments []any) (values []any, isList bool) {
	if len(arguments) != 1 {
		return arguments, true
	}
	if array, is := arguments[0].(*jsontree.Array); is {
		return array.Items, true
	}
	if arguments[0] == nil {
		return nil, false
	}
	return arguments, false
}

// onList defines a function of a list that is not empty.
func onList(f function) function {
	return func(arguments []any) (any, error) {
		if values, isList := spread(arguments); isList && len(values) > 0 {
			return f(values)
		}
		return nil, errNoResult
	}
}

// withFirst defines a function of one value and a list.
func withFirst(f func(first any, values []any) (any, error)) function {
	return onList(func(arguments []any) (any, error) {
		if values, isList := spread(arguments[1:]); isList && len(arguments) > 1 {
			return f(arguments[0], values)
		}
		return nil, errNoResult
	})
}

// onWhole defines a function of one value. Several arguments are an array.
func onWhole(f func(any) (any, error)) function {
	return func(arguments []any) (any, error) {
		if values, _ := spread(arguments); len(values) == 0 {
			return nil, errNoResult
		}
		if len(arguments) > 1 {
			return f(&jsontree.Array{Items: arguments})
		}
		return f(arguments[0])
	}
}

// onEach defines a function of one value, or of each item of a list.
func onEach(f func(any) (any, error)) function {
	return onWhole(func(value any) (any, error) {
		array, is := value.(*jsontree.Array)
		if !is {
			return f(value)
		}
		items := slices.Clone(array.Items)
		for i, item := range items {
			if result, err := f(item); err == nil {
				items[i] = result
			} else if !errors.Is(err, errNoResult) {
				return nil, err
			}
		}
		return &jsontree.Array{Items: items}, nil
	})
}

func toBoolean(value any) (any, error) {
	text := strings.ToLower(javaText(value))
	return resultIf(text == "true" || text == "false", text == "true")
}

func toList(arguments []any) (any, error) {
	values, _ := spread(arguments)
	return resultIf(len(values) > 0, &jsontree.Array{Items: values})
}

func size(arguments []any) (any, error) {
	values, isList := spread(arguments)
	count := len(values)
	if !isList {
		switch value := arguments[0].(type) {
		case string:
			count = len(codeUnits(value))
		case *jsontree.Object:
			count = len(value.Keys())
		default:
			return nil, errNoResult
		}
	}
	return json.Number(strconv.Itoa(count)), nil
}

func elementAt(first any, values []any) (any, error) {
	n, is := typeInt.only(first)
	return resultIf(is && n.whole >= 0 && int(n.whole) < len(values), itemAt(values, int(n.whole)))
}

// sortValues sorts scalars that are all of one type.
func sortValues(value any) (any, error) {
	array, is := value.(*jsontree.Array)
	if !is {
		return value, nil
	}
	uniform := true
	items := slices.SortedStableFunc(slices.Values(array.Items), func(a, b any) int {
		switch a.(type) {
		case string, bool:
			uniform = uniform && reflect.TypeOf(a) == reflect.TypeOf(b)
			return slices.Compare(codeUnits(javaText(a)), codeUnits(javaText(b)))
		}
		x, isNumber := toNumber(a)
		y, sameType := x.kind.only(b)
		uniform = uniform && isNumber && sameType
		return x.compare(y)
	})
	return resultIf(uniform, &jsontree.Array{Items: items})
}

func nullSquasher(recursively bool) function {
	squash := onWhole(func(value any) (any, error) { squashNulls(value, recursively); return value, nil })
	return func(arguments []any) (any, error) {
		if slices.Contains(arguments, nil) { // JOLT cannot remove an argument
			return nil, errNoResult
		}
		return squash(arguments)
	}
}

func squashNulls(value any, recursively bool) {
	switch value := value.(type) {
	case *jsontree.Array:
		value.Items = slices.DeleteFunc(value.Items, func(item any) bool { return item == nil })
	case *jsontree.Object:
		value.DeleteFunc(func(key string) bool { item, _ := value.Get(key); return item == nil })
	}
	if recursively {
		for _, child := range jsontree.Children(value) {
			squashNulls(child, true)
		}
	}
}

func squashDuplicates(value any) (any, error) {
	array, is := value.(*jsontree.Array)
	if !is {
		return value, nil
	}
	distinct, seen := &jsontree.Array{}, map[string]bool{}
	for _, item := range array.Items {
		canonical := jsontree.Map(item, func(scalar any) any { return fmt.Sprintf("%T %s", scalar, javaText(scalar)) })
		sortKeys(canonical)
		if key := jsontree.Text(canonical); !seen[key] {
			seen[key], distinct.Items = true, append(distinct.Items, item)
		}
	}
	return distinct, nil
}
