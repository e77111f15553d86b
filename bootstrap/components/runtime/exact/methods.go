package exact

import (
	"cmp"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redpanda-data/benthos/v4/public/bloblang"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/builtins"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

// method computes a result. An optional argument that the call omits is nil.
type method func(target any, arguments []any) (any, error)

// revision replaces a method whose result is not always exact.
type revision struct {
	exact  method
	params []bloblang.ParamDefinition
	// effect describes a former result that differs. Without one, the exact result applies in both dialects.
	effect string
	// original is the name of the replaced method, if that is another one.
	original string
	// check, if not nil, refuses arguments before there is a target.
	check func(arguments []any) error
	// checkTypes, if not nil, refuses a call under the rules of types.go.
	checkTypes func(target any, arguments []any) error
	// recovers is set if the only parameter is the result in place of any error.
	recovers, variadic bool
}

// columnsMethod stands for slice with fixed positions or those of characters, and positionMethod for index_of in a mapping that slices a string.
const columnsMethod, positionMethod = "slice_columns", "index_of_column"

// revisions is constant.
var revisions = func() map[string]revision {
	const rounds, countsBytes = "has rounded a number to a binary float", "has counted bytes instead of characters"
	const misreads, exponent = "has misread a number, for example a leading zero as octal", "has written a number with an exponent"
	const overflows = "has rounded or overflowed"
	const misdates = "has overflowed a month, or depends on the time zone of the node"
	type params = []bloblang.ParamDefinition
	value, bounds := params{bloblang.NewAnyParam("value")}, params{bloblang.NewInt64Param("low"), bloblang.NewInt64Param("high").Optional()}
	duration := params{bloblang.NewStringParam("duration")}
	return map[string]revision{
		"int8":        {exact: toInteger[int8], effect: misreads},
		"int16":       {exact: toInteger[int16], effect: misreads},
		"int32":       {exact: toInteger[int32], effect: misreads},
		"int64":       {exact: toInteger[int64], effect: misreads},
		"uint8":       {exact: toInteger[uint8], effect: misreads},
		"uint16":      {exact: toInteger[uint16], effect: misreads},
		"uint32":      {exact: toInteger[uint32], effect: misreads},
		"uint64":      {exact: toInteger[uint64], effect: misreads},
		"parse_yaml":  {exact: refuseOctal, effect: misreads},
		"number":      {exact: toNumber, effect: rounds, params: params{bloblang.NewFloat64Param("default").Optional()}, recovers: true},
		"bool":        {exact: toBool, effect: "has read 0.0 as true", params: params{bloblang.NewBoolParam("default").Optional()}, recovers: true},
		"abs":         {exact: ofNumber(abs, small.abs), effect: rounds},
		"floor":       {exact: ofNumber(floor, small.floor), effect: rounds},
		"ceil":        {exact: ofNumber(ceil, small.ceil), effect: rounds},
		"round":       {exact: ofNumber(round, small.round), effect: rounds},
		"pow":         {exact: power, effect: rounds, params: params{bloblang.NewFloat64Param("exponent")}},
		"sum":         {exact: ofNumbers(add), effect: rounds + ", unlike sum_exact()"},
		"max":         {exact: ofNumbers(larger), effect: rounds},
		"min":         {exact: ofNumbers(smaller), effect: rounds},
		"bitwise_and": {exact: bitwise((*big.Int).And), effect: overflows, params: value},
		"bitwise_or":  {exact: bitwise((*big.Int).Or), effect: overflows, params: value},
		"bitwise_xor": {exact: bitwise((*big.Int).Xor), effect: overflows, params: value},
		"contains":    {exact: contains, params: value, checkTypes: requireComparable},
		"find":        {exact: find, params: value, checkTypes: requireComparable},
		"find_all":    {exact: findAll, params: value, checkTypes: requireComparable},
		"string":      {exact: toText[string], effect: exponent},
		"bytes":       {exact: toText[[]byte], effect: exponent},
		"format":      {exact: format, effect: "has rounded a binary float, or written an exponent or a text such as %!d", variadic: true},
		"length":      {exact: length, effect: countsBytes},
		"index_of":    {exact: indexOf, effect: countsBytes, params: params{bloblang.NewStringParam("value")}},
		"slice":       {exact: slice, effect: countsBytes, params: bounds, check: checkBounds},
		columnsMethod: {exact: sliceColumns, effect: countsBytes, params: bounds, check: checkBounds, original: "slice"},

		positionMethod: {exact: indexOfColumn, effect: countsBytes, params: params{bloblang.NewStringParam("value")}, original: "index_of"},

		"ts_sub":                     {exact: elapsed(time.Nanosecond), effect: overflows, params: params{bloblang.NewAnyParam("t2")}},
		"ts_unix_milli":              {exact: elapsed(time.Millisecond), effect: overflows},
		"ts_unix_micro":              {exact: elapsed(time.Microsecond), effect: overflows},
		"ts_unix_nano":               {exact: elapsed(time.Nanosecond), effect: overflows},
		"format_timestamp_unix_nano": {exact: elapsed(time.Nanosecond), effect: overflows},

		"ts_add_iso8601": {exact: addPeriod(false), effect: misdates, params: duration, check: checkPeriod},
		"ts_sub_iso8601": {exact: addPeriod(true), effect: misdates, params: duration, check: checkPeriod},
		"ts_round":       {exact: roundTime, effect: "has rounded in UTC", params: params{bloblang.NewInt64Param("duration")}},

		"parse_duration_iso8601": {exact: requireFixedLength, effect: "has estimated the length of a month or year, or overflowed"},
	}
}()

func (r revision) register(d Dialect, name string) {
	spec := bloblang.NewPluginSpec()
	if r.variadic {
		spec = spec.Variadic()
	}
	for _, param := range r.params {
		spec = spec.Param(param)
	}
	r.original = cmp.Or(r.original, name)
	former := originalMethod(r.original)
	bloblang.MustRegisterAdvancedMethod(string(d)+name, spec, func(args *bloblang.ParsedParams) (bloblang.AdvancedMethod, error) {
		arguments := args.AsSlice()
		if r.check != nil {
			if err := r.check(arguments); err != nil {
				return nil, err
			}
		}
		return func(ctx *bloblang.ExecContext, function *bloblang.ExecFunction) (any, error) {
			result, err := r.call(d, former, builtins.Target{Context: ctx, Function: function}, arguments)
			if err != nil && r.recovers && arguments[0] != nil {
				result, err = arguments[0], nil
			}
			return result, err
		}, nil
	})
}

func (r revision) call(d Dialect, former method, target builtins.Target, arguments []any) (any, error) {
	given := arguments
	if r.recovers || r.original == "slice" && arguments[1] == nil { // the original refuses null for an optional argument
		given = arguments[:len(arguments)-1]
	}
	return target.Call(func(value any) (any, error) {
		if r.checkTypes != nil && d == Own {
			if err := r.checkTypes(value, arguments); err != nil {
				return nil, err
			}
		}
		result, differs, err := choose(d == Own, func() (any, error) { return r.exact(value, arguments) }, func() (any, error) { return former(value, given) })
		if differs && r.effect == "" {
			return r.exact(value, arguments)
		}
		if differs {
			warn(r.original+"()", target, r.effect)
		}
		return result, err
	})
}

// originalMethod returns a method as it is without this package.
func originalMethod(name string) method {
	var calls sync.Map // by the number of arguments; parsed late, for the start time of each command
	return func(target any, arguments []any) (any, error) {
		call, found := calls.Load(len(arguments))
		if !found {
			list := make([]string, len(arguments))
			for i := range list {
				list[i] = fmt.Sprintf("this.index(%d)", i+1)
			}
			call, _ = calls.LoadOrStore(len(arguments), mustParse("root = this.index(0)."+name+"("+strings.Join(list, ", ")+")"))
		}
		return builtins.QueryValue(call.(*bloblang.Executor), append([]any{target}, arguments...))
	}
}

var findSimilar = originalMethod("find_all")

// indexesOf returns the indexes of a value in an array. Long integers are told apart in both dialects.
func indexesOf(target, value any) ([]any, error) {
	elements, isArray := target.([]any)
	if _, isText := value.(string); isText || !isArray {
		return nil, errUnaffected
	}
	found, err := findSimilar(elements, []any{value})
	indexes, _ := found.([]any)
	return slices.DeleteFunc(indexes, func(i any) bool { return !sameDigits(value, elements[i.(int)]) }), err
}

func findAll(target any, arguments []any) (any, error) { return indexesOf(target, arguments[0]) }

func find(target any, arguments []any) (any, error) {
	indexes, err := indexesOf(target, arguments[0])
	return append(indexes, -1)[0], err
}

func contains(target any, arguments []any) (any, error) {
	if object, is := target.(map[string]any); is {
		target = slices.Collect(maps.Values(object))
	}
	indexes, err := indexesOf(target, arguments[0])
	return len(indexes) > 0, err
}

// registerRange replaces the function range, which omits its last number if the step does not divide the distance.
func registerRange(d Dialect) {
	original := sync.OnceValue(func() *bloblang.Executor {
		return mustParse("root = range(this.index(0), this.index(1), this.index(2))")
	})
	number := bloblang.NewInt64Param
	spec := bloblang.NewPluginSpec().Param(number("start")).Param(number("stop")).Param(number("step").Default(1))
	bloblang.MustRegisterFunctionV2(string(d)+"range", spec, func(args *bloblang.ParsedParams) (bloblang.Function, error) {
		arguments := args.AsSlice()
		result, err := builtins.QueryValue(original(), arguments)
		numbers, _ := result.([]any)
		last := arguments[0].(int64) + int64(len(numbers))*arguments[2].(int64)
		return func() (any, error) {
			switch {
			case last == arguments[1]:
			case d == Own:
				return append(slices.Clip(numbers), last), nil
			default:
				message.WarnOnce("range() has omitted its last number, because the step does not divide the distance; " + remedy)
			}
			return numbers, nil
		}, err
	})
}
