package exact

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/redpanda-data/benthos/v4/public/bloblang"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/builtins"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

// The calls that rewriting adds in the dialect Own.
const (
	// plainMethod follows a value that Benthos may write as text: an interpolation, or metadata.
	plainMethod = "understudy_plain"
	// listMethod precedes a map_each or filter that reads fields of its elements. For an object, Benthos would pass pairs of key and
	// value, in which those fields are null.
	listMethod = "understudy_list"
	// secondsMethod precedes a method of timestamps.
	secondsMethod = "understudy_seconds"
	// patternMethod precedes a ts_format or ts_strftime whose pattern is of another kind, and would be written as it is.
	patternMethod = "understudy_pattern"
	// wholeMethod follows a position or a count, whose decimal places Benthos would drop.
	wholeMethod = "understudy_whole"
	// decimalMethod follows the operand of a method such as times, which cannot name the source of an argument.
	decimalMethod = "understudy_decimal"
	// divisorMethod is decimalMethod that also refuses zero.
	divisorMethod = "understudy_divisor"
	// digitsFunction precedes json(path), which makes a float of a number. It returns the number if that would change it, and else null.
	digitsFunction = "understudy_digits"
)

func registerHook(name string, hook func(value any, source builtins.Target) (any, error)) {
	bloblang.MustRegisterAdvancedMethod(name, bloblang.NewPluginSpec(), func(*bloblang.ParsedParams) (bloblang.AdvancedMethod, error) {
		return func(ctx *bloblang.ExecContext, function *bloblang.ExecFunction) (any, error) {
			source := builtins.Target{Context: ctx, Function: function}
			value, err := source.Value()
			if err != nil {
				return nil, err
			}
			return hook(value, source)
		}, nil
	})
}

func registerHooks() {
	registerColumns()
	registerElements()
	registerSortCells()
	registerHook(plainMethod, plainNumber)
	registerHook(wholeMethod, requireWhole)
	registerHook(decimalMethod, requireDecimal)
	registerHook(divisorMethod, requireDivisor)
	registerHook(listMethod, requireList)
	registerHook(secondsMethod, requireTime)
	registerHook(patternMethod, refusePattern)
	bloblang.MustRegisterAdvancedFunction(digitsFunction, bloblang.NewPluginSpec().Param(bloblang.NewStringParam("path")), newDigits)
}

func plainNumber(value any, _ builtins.Target) (any, error) {
	if plain, err := withoutExponent(value); err == nil {
		return plain, nil
	}
	return value, nil
}

func requireWhole(value any, _ builtins.Target) (any, error) {
	if n, err := fractionOf(value); err == nil && !n.IsInt() {
		return nil, errors.New("a position or count has decimal places; call floor() or round() first")
	}
	return value, nil
}

func requireDecimal(value any, source builtins.Target) (any, error) {
	if isNumber(value) {
		return value, nil
	}
	_, err := message.Decimal(value)
	return value, source.Blame(err)
}

func requireDivisor(value any, source builtins.Target) (any, error) {
	if n, err := message.Decimal(value); err == nil && n.IsZero() {
		return nil, source.Blame(errors.New("division by zero"))
	}
	return requireDecimal(value, source)
}

func requireList(value any, source builtins.Target) (any, error) {
	object, isObject := value.(map[string]any)
	if !isObject {
		list, err := bloblang.ArrayMethod(func([]any) (any, error) { return value, nil })(value)
		return list, source.Blame(err)
	}
	if len(object) > 0 {
		return nil, fmt.Errorf("%s is one object, but the mapping reads it as a list; name an XML element in the option lists, or call array() first", source)
	}
	return value, nil
}

func newDigits(args *bloblang.ParsedParams) (bloblang.AdvancedFunction, error) {
	path := args.AsSlice()[0]
	field, err := originals.Parse(fmt.Sprintf("root = json().get(%q)", path))
	return func(ctx *bloblang.ExecContext) (any, error) {
		value, err := builtins.Execute(*field, ctx)
		number, is := value.(json.Number)
		if !is {
			return nil, err
		}
		_, notInteger := number.Int64()
		if _, fits := message.ExactFloat(string(number)); !fits && notInteger != nil {
			return number, nil //nolint:nilerr // notInteger only classifies the number
		}
		return nil, nil
	}, err
}
