package jolt

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// numberType is the Java type that JOLT gives a number. Its functions depend on it.
type numberType int

const (
	typeInt numberType = iota
	typeLong
	typeDouble
)

// long is a computed value of typeLong, which its digits would not show. Chain.Apply converts it at the end.
type long int64

// number is an operand. whole is its integer part, unless that exceeds 64 bits.
type number struct {
	kind  numberType
	whole int64
	real  float64
}

var (
	decimalPattern = regexp.MustCompile(`^\s*([-+]?(?:\d+\.?\d*|\.\d+)(?:[eE][-+]?\d+)?)[dDfF]?\s*$`)
	errOverflow    = errors.New("the number is too large for the type of the function")
)

// toNumber reads a number, or a string with one.
func toNumber(value any) (n number, is bool) {
	var text string
	switch value := value.(type) {
	case long:
		return number{typeLong, int64(value), float64(value)}, true
	case json.Number:
		text = string(value)
	case string:
		text = value
	}
	if whole, err := strconv.ParseInt(text, 10, 64); err == nil {
		if whole != int64(int32(whole)) {
			return toNumber(long(whole))
		}
		return number{typeInt, whole, float64(whole)}, true
	}
	groups := decimalPattern.FindStringSubmatch(text)
	if groups == nil {
		return n, false
	}
	f, err := strconv.ParseFloat(groups[1], 64)
	return double(f), err == nil
}

func double(f float64) number { return number{typeDouble, int64(f), f} }

// only reads a number of this type, and no string.
func (t numberType) only(value any) (number, bool) {
	n, is := toNumber(value)
	_, isString := value.(string)
	return n, is && !isString && n.kind == t
}

func (n number) value() any {
	switch n.kind {
	case typeInt:
		return json.Number(strconv.FormatInt(n.whole, 10))
	case typeLong:
		return long(n.whole)
	default:
		return json.Number(doubleText(n.real))
	}
}

func (n number) negated() number { return number{n.kind, -n.whole, -n.real} }

// doubleText writes a number as Java's Double.toString does.
func doubleText(f float64) string {
	text, exponent := strconv.FormatFloat(f, 'f', -1, 64), ""
	if size := math.Abs(f); size >= 1e7 || size < 1e-3 && size > 0 {
		text, exponent, _ = strings.Cut(strconv.FormatFloat(f, 'e', -1, 64), "e")
		exponent = "E" + strconv.Itoa(digits(exponent))
	}
	if !strings.Contains(text, ".") {
		text += ".0"
	}
	return text + exponent
}

// total converts numbers to this type and adds them. It fails where Java would wrap around.
func (t numberType) total(numbers ...number) (any, error) {
	sum, whole := 0.0, new(big.Int)
	for _, n := range numbers {
		if t != typeDouble && n.kind == typeDouble && math.Abs(n.real) >= math.MaxInt64 {
			return nil, errOverflow
		}
		sum += n.real
		whole.Add(whole, big.NewInt(n.whole))
	}
	if math.IsInf(sum, 0) || t != typeDouble && !whole.IsInt64() || t == typeInt && whole.Int64() != int64(int32(whole.Int64())) {
		return nil, errOverflow
	}
	return number{t, whole.Int64(), sum}.value(), nil
}

func numbersIn(values []any) (numbers []number) {
	for _, value := range values {
		if n, is := toNumber(value); is {
			numbers = append(numbers, n)
		}
	}
	return numbers
}

func (t numberType) convert(value any) (any, error) {
	if n, is := toNumber(value); is {
		return t.total(n)
	}
	return nil, errNoResult
}

func (t numberType) sum(values []any) (any, error) { return t.total(numbersIn(values)...) }

func (t numberType) subtract(values []any) (any, error) {
	a, isA := t.only(values[0])
	b, isB := t.only(itemAt(values, 1))
	if !isA || !isB || len(values) != 2 {
		return nil, errNoResult
	}
	return t.total(a, b.negated())
}

func abs(value any) (any, error) {
	n, is := toNumber(value)
	if !is {
		return nil, errNoResult
	}
	if n.real < 0 {
		n = n.negated()
	}
	return n.kind.total(n)
}

func average(values []any) (any, error) {
	numbers := numbersIn(values)
	sum, err := typeDouble.total(numbers...)
	if err != nil {
		return nil, err
	}
	return divide([]any{sum, long(len(numbers))})
}

func divide(values []any) (any, error) {
	numbers := numbersIn(values)
	if len(values) != 2 || len(numbers) != 2 || numbers[1].real == 0 {
		return nil, errNoResult
	}
	return typeDouble.total(double(numbers[0].real / numbers[1].real))
}

func divideAndRound(first any, values []any) (any, error) {
	places, is := typeInt.only(first)
	quotient, err := divide(values)
	switch {
	case !is:
		return nil, errNoResult
	case err != nil:
		return nil, err
	case places.whole < 0 || places.whole > 100:
		return nil, fmt.Errorf("cannot round to %d places", places.whole)
	}
	n, _ := toNumber(quotient)
	return typeDouble.convert(new(big.Rat).SetFloat64(n.real).FloatString(int(places.whole)))
}

// extreme returns max for the sign 1, and min for -1. As in JOLT, numbers of different types are compared by their integer parts.
func extreme(sign int) function {
	return func(arguments []any) (any, error) {
		values, isList := spread(arguments)
		numbers := numbersIn(values)
		if _, isString := arguments[0].(string); len(numbers) == 0 || !isList && isString {
			return nil, errNoResult
		}
		return slices.MaxFunc(numbers, func(a, b number) int {
			if a.kind == b.kind {
				return sign * a.compare(b)
			}
			return cmp.Or(sign*cmp.Compare(math.Trunc(a.real), math.Trunc(b.real)), cmp.Compare(b.kind, a.kind))
		}).value(), nil
	}
}

func (n number) compare(other number) int {
	return cmp.Or(cmp.Compare(n.real, other.real), cmp.Compare(n.whole, other.whole))
}
