package builtins

import (
	"fmt"
	"reflect"
	"slices"
	"sort"
	"time"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
)

// elementQuery runs the argument of a method with a value as its context.
type elementQuery = func(value any) (any, error)

// registerWithQuery replaces a method of arrays that has a query as its parameter. The method gets nil if the query is left out.
func registerWithQuery(name, parameter string, optional bool, method func([]any, elementQuery) (any, error)) {
	definition := bloblang.NewQueryParam(parameter, false)
	if optional {
		definition = definition.Optional()
	}
	must(0, bloblang.RegisterAdvancedMethod(name, bloblang.NewPluginSpec().Param(definition), func(args *bloblang.ParsedParams) (bloblang.AdvancedMethod, error) {
		argument, err := args.GetOptionalQuery(parameter)
		return func(ctx *bloblang.ExecContext, target *bloblang.ExecFunction) (any, error) {
			var each elementQuery
			if argument != nil {
				each = func(value any) (any, error) { return withThis(*ctx, value).Exec(argument) }
			}
			return Target{ctx, target}.Call(bloblang.ArrayMethod(func(values []any) (any, error) { return method(values, each) }))
		}, err
	}))
}

// withThis returns a context in which "this" is value. The public API of Benthos lacks that, so this calls the method of the context that
// it wraps. TestMethodsAgreeWithBenthos fails if an update of Benthos changes either.
func withThis(ctx bloblang.ExecContext, value any) *bloblang.ExecContext {
	field := reflect.ValueOf(&ctx).Elem().Field(0)
	inner := reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
	inner.Set(inner.MethodByName("WithValue").Call([]reflect.Value{reflect.ValueOf(&value).Elem()})[0])
	return &ctx
}

// elementKey is the text or the number by which an element is compared.
type elementKey struct {
	isText bool
	text   string
	number numeric
}

// keysOf returns the keys of values, or of what emit makes of them. A timestamp counts as its text if timestamps is set.
func keysOf(values []any, emit elementQuery, timestamps bool) ([]elementKey, error) {
	keys := make([]elementKey, len(values))
	for i, value := range values {
		var err error
		if emit != nil {
			if value, err = emit(value); err != nil {
				return nil, fmt.Errorf("index %d: %w", i, err)
			}
		}
		if t, isTime := value.(time.Time); isTime && timestamps {
			value = t.Format(time.RFC3339Nano)
		}
		switch value.(type) {
		case string, []byte:
			keys[i] = elementKey{isText: true, text: bloblang.ValueToString(value)}
		default:
			if keys[i].number, err = asNumeric(value); err != nil {
				return nil, fmt.Errorf("index %d is neither a string nor a number: %w", i, err)
			}
			keys[i].number = keys[i].number.withDecimals(value)
		}
	}
	return keys, nil
}

func unique(values []any, emit elementQuery) (any, error) {
	keys, err := keysOf(values, emit, true)
	if err != nil {
		return nil, err
	}
	seen := make(map[elementKey]bool, len(keys))
	result := make([]any, 0, len(keys))
	for i, key := range keys {
		if !seen[key] {
			seen[key] = true
			result = append(result, values[i])
		}
	}
	return result, nil
}

// RegisterSortBy adds a variant of sort_by that fails if check refuses the order of two neighboring texts.
func RegisterSortBy(name string, check func(lower, higher string) error) {
	registerWithQuery(name, "query", false, func(values []any, emit elementQuery) (any, error) { return sortChecked(values, emit, check) })
}

func sortBy(values []any, emit elementQuery) (any, error) { return sortChecked(values, emit, nil) }

// sortChecked uses sort.Slice as Benthos does, so that elements with equal keys come in the same order.
func sortChecked(values []any, emit elementQuery, check func(lower, higher string) error) (any, error) {
	result := append([]any{}, values...)
	if len(values) < 2 {
		return result, nil
	}
	keys, err := keysOf(values, emit, false)
	if err != nil {
		return nil, err
	}
	if other := slices.IndexFunc(keys, func(k elementKey) bool { return k.isText != keys[0].isText }); other >= 0 {
		return nil, fmt.Errorf("cannot compare a string with a number (index 0 and %d)", other)
	}
	order := make([]int, len(values))
	for i := range order {
		order[i] = i
	}
	sort.Slice(order, func(i, j int) bool {
		a, b := keys[order[i]], keys[order[j]]
		return a.text < b.text || a.number.less(b.number)
	})
	for i, from := range order {
		result[i] = values[from]
		if check != nil && i > 0 {
			if err := check(keys[order[i-1]].text, keys[from].text); err != nil {
				return nil, fmt.Errorf("index %d and %d: %w", order[i-1], from, err)
			}
		}
	}
	return result, nil
}

func sortWith(values []any, compare elementQuery) (any, error) {
	if compare == nil {
		return sortBy(values, nil)
	}
	result := append([]any{}, values...)
	var err error
	sort.Slice(result, func(i, j int) bool {
		var answer any
		if err == nil {
			answer, err = compare(map[string]any{"left": result[i], "right": result[j]})
		}
		less, isBool := answer.(bool)
		if err == nil && !isBool {
			err = fmt.Errorf("expected bool value from the comparison, got %.40v", answer)
		}
		return less
	})
	return result, err
}
