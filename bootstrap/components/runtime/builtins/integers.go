package builtins

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/bloblang"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

const (
	// firstLongInteger is the magnitude from which a float64 cannot distinguish adjacent integers.
	firstLongInteger = 1 << 53
	// firstExponent is where JSON begins to write a float64 with an exponent.
	firstExponent = 1e21
)

// numeric is a number of a mapping that keeps all digits of a long integer. Equal numbers are equal with ==.
type numeric struct {
	float float64
	// digits is set only for an integer that differs from how float is written.
	digits string
}

var integerText = regexp.MustCompile(`^(?:\+|(-))?0*(\d+)(?:\.0*)?$`)

// newNumeric takes a number, or a text of one, and the float64 that is nearest to it.
func newNumeric(value any, nearest float64) numeric {
	n := numeric{float: nearest}
	if _, isFloat := value.(float64); isFloat || math.Abs(nearest) < firstLongInteger {
		return n
	}
	if match := integerText.FindStringSubmatch(bloblang.ValueToString(value)); match != nil && match[1]+match[2] != n.text() {
		n.digits = match[1] + match[2]
	}
	return n
}

func asNumeric(value any) (numeric, error) {
	nearest, err := bloblang.ValueAsFloat64(value)
	return newNumeric(value, nearest), err
}

func (n numeric) text() string {
	if n.digits != "" {
		return n.digits
	}
	return strconv.FormatFloat(n.float, 'f', -1, 64)
}

// integer returns nil for a number that is not an integer.
func (n numeric) integer() *big.Int {
	i, _ := new(big.Int).SetString(n.text(), 10)
	return i
}

func (n numeric) less(other numeric) bool {
	if n.float != other.float || n.digits == other.digits {
		return n.float < other.float
	}
	a, _ := new(big.Rat).SetString(n.text())
	b, _ := new(big.Rat).SetString(other.text())
	return a.Cmp(b) < 0
}

// withDecimals keeps the digits of a long decimal too. The result is only for comparisons.
func (n numeric) withDecimals(value any) numeric {
	if number, is := value.(json.Number); is && n.digits == "" && longDecimal.MatchString(string(number)) {
		if _, fits := message.ExactFloat(string(number)); !fits {
			n.digits = strings.TrimRight(string(number), "0")
		}
	}
	return n
}

var longDecimal = regexp.MustCompile(`^-?\d+\.\d{1,1000}$`)

// value returns a float64, as the methods of Benthos do, unless that would change an integer.
func (n numeric) value() any {
	if size := math.Abs(n.float); n.digits == "" && (size < firstLongInteger || size >= firstExponent) {
		return n.float
	}
	text := n.text()
	if text == strconv.FormatFloat(n.float, 'f', 0, 64) && n.digits == "" {
		return n.float
	}
	if i, err := strconv.ParseInt(text, 10, 64); err == nil {
		return i
	}
	return json.Number(text)
}

func toNumber(value any) (any, error) {
	switch value.(type) {
	case float64:
		return value, nil
	case string, []byte:
		nearest, err := strconv.ParseFloat(bloblang.ValueToString(value), 64)
		return newNumeric(value, nearest).value(), err
	}
	n, err := asNumeric(value)
	return n.value(), err
}

func newNumber(args *bloblang.ParsedParams) (bloblang.AdvancedMethod, error) {
	fallback, err := args.GetOptionalFloat64("default")
	return func(ctx *bloblang.ExecContext, target *bloblang.ExecFunction) (any, error) {
		value, failure := Target{ctx, target}.Call(toNumber)
		if failure != nil && fallback != nil {
			value, failure = *fallback, nil
		}
		return value, failure
	}, err
}

func asNumerics(values []any) ([]numeric, error) {
	numbers := make([]numeric, len(values))
	for i, value := range values {
		var err error
		if numbers[i], err = asNumeric(value); err != nil {
			return nil, fmt.Errorf("index %d of array: %w", i, err)
		}
	}
	return numbers, nil
}

// extreme returns the method max, or min.
func extreme(largest bool) bloblang.Method {
	return bloblang.ArrayMethod(func(values []any) (any, error) {
		numbers, err := asNumerics(values)
		if err != nil {
			return nil, err
		}
		if len(numbers) == 0 {
			return nil, errors.New("the array was empty")
		}
		best := numbers[0]
		for _, n := range numbers[1:] {
			if largest && best.less(n) || !largest && n.less(best) {
				best = n
			}
		}
		return best.value(), nil
	})
}

func sum(target any) (any, error) {
	if _, err := bloblang.ValueAsFloat64(target); err == nil {
		return target, nil
	}
	return bloblang.ArrayMethod(sumArray)(target)
}

func sumArray(values []any) (any, error) {
	numbers, err := asNumerics(values)
	if err != nil {
		return nil, err
	}
	var total, magnitude float64
	integers, long := true, ""
	for _, n := range numbers {
		total, magnitude = total+n.float, magnitude+math.Abs(n.float)
		if n.digits != "" {
			long = n.digits
		} else if n.float != math.Trunc(n.float) || math.Abs(n.float) >= firstExponent {
			integers = false
		}
	}
	switch {
	case !integers && long != "":
		return nil, fmt.Errorf("adding %s to a float would round it; if that is acceptable, convert the elements with float64()", long)
	case !integers || magnitude < firstLongInteger:
		return total, nil
	}
	exact := new(big.Int)
	for _, n := range numbers {
		exact.Add(exact, n.integer())
	}
	return toNumber(exact.String())
}
