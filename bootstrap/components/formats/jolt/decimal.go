package jolt

import (
	"encoding/json"
	"math/big"
	"regexp"
	"strconv"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/jsontree"
)

// Numbers is a value of the option numbers.
type Numbers string

// The values. The zero value works like NumbersJOLT.
const (
	NumbersJOLT    Numbers = "jolt"
	NumbersDigits  Numbers = "digits"
	NumbersDecimal Numbers = "decimal"
)

// decimalFunctions repeat the calculations of their namesakes without binary floats. They only get arguments that those have accepted.
var decimalFunctions = map[string]func(operands []*big.Rat) *big.Rat{
	"doubleSum":      exactSum,
	"doubleSubtract": func(x []*big.Rat) *big.Rat { return x[0].Sub(x[0], x[1]) },
	"avg":            func(x []*big.Rat) *big.Rat { return new(big.Rat).Quo(exactSum(x), big.NewRat(int64(len(x)), 1)) },
	"divide":         func(x []*big.Rat) *big.Rat { return x[0].Quo(x[0], x[1]) },
	"divideAndRound": func(x []*big.Rat) *big.Rat {
		rounded, _ := new(big.Rat).SetString(x[1].Quo(x[1], x[2]).FloatString(int(x[0].Num().Int64())))
		return rounded
	},
}

func exactSum(operands []*big.Rat) *big.Rat {
	sum := new(big.Rat)
	for _, x := range operands {
		sum.Add(sum, x)
	}
	return sum
}

var plainDecimal = regexp.MustCompile(`^-?\d{1,100}(?:\.\d{1,100})?$`)

// call applies a function of the modify operations.
func (n Numbers) call(name string, arguments []any) (any, error) {
	result, err := functions[name](arguments)
	if err != nil || n != NumbersDecimal || decimalFunctions[name] == nil {
		return result, err
	}
	values, _ := spread(arguments)
	if name == "divideAndRound" {
		rest, _ := spread(values[1:])
		values = append([]any{values[0]}, rest...)
	}
	var operands []*big.Rat
	for _, value := range values {
		if operand, is := toNumber(value); is {
			text := writtenText(value)
			if !plainDecimal.MatchString(text) {
				text = strconv.FormatFloat(operand.real, 'e', -1, 64)
			}
			exact, _ := new(big.Rat).SetString(text)
			operands = append(operands, exact)
		}
	}
	exact := decimalFunctions[name](operands)
	if places, ends := exact.FloatPrec(); ends {
		return json.Number(exact.FloatString(max(places, 1))), nil
	}
	return result, nil
}

// writtenText is javaText, except that a number keeps its digits.
func writtenText(value any) string {
	if _, is := value.(json.Number); is {
		return jsontree.Text(value)
	}
	return javaText(value)
}
