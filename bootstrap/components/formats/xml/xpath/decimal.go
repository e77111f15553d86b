package xpath

import (
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
)

// WithDecimals returns the expression that calculates with numbers as they are written, so that 0.1 + 0.2 is 0.3. It fails where it would
// read a long identifier or amount as another number.
func (x *Expression) WithDecimals() *Expression {
	exact := *x
	exact.decimal = true
	return &exact
}

// decimalOf returns the decimal number that a float stands for. It returns nil for one with more than 15 digits, such as a third.
func decimalOf(f float64) *big.Rat {
	text := strconv.FormatFloat(f, 'e', 14, 64)
	if again, _ := strconv.ParseFloat(text, 64); again != f {
		return nil
	}
	r, _ := new(big.Rat).SetString(text) // nil for an infinity
	return r
}

// operation is an arithmetic operator on both kinds of numbers.
type operation struct {
	float   func(a, b float64) float64
	decimal func(result, a, b *big.Rat) *big.Rat
}

var operations = map[string]operation{
	"+":   {func(a, b float64) float64 { return a + b }, (*big.Rat).Add},
	"-":   {func(a, b float64) float64 { return a - b }, (*big.Rat).Sub},
	"*":   {func(a, b float64) float64 { return a * b }, (*big.Rat).Mul},
	"div": {func(a, b float64) float64 { return a / b }, (*big.Rat).Quo},
	"mod": {math.Mod, func(result, a, b *big.Rat) *big.Rat {
		result.Quo(a, b)
		return result.Sub(a, result.Mul(b, result.SetInt(new(big.Int).Quo(result.Num(), result.Denom()))))
	}},
}

// decimalSteps is the work of one decimal operation.
const decimalSteps = 200

// calculate applies an operator. The evaluation of a constant is nil.
func (e *evaluation) calculate(o operation, a, b float64) float64 {
	integers := a == math.Trunc(a) && b == math.Trunc(b)
	if e == nil || !e.decimal || integers || b == 0 || !e.spend(decimalSteps) {
		return o.float(a, b)
	}
	x, y := decimalOf(a), decimalOf(b)
	if x == nil || y == nil {
		return o.float(a, b)
	}
	result, _ := o.decimal(new(big.Rat), x, y).Float64()
	return result
}

// checkDigits fails the evaluation if a text has become another number, at a size at which that can affect the first decimal places.
func (e *evaluation) checkDigits(text string, number float64) {
	if e == nil || !e.decimal || e.err != nil || math.IsNaN(number) || math.Abs(number) < 1e11 || strings.ContainsAny(text, "eE") {
		return
	}
	digits := func(text string) string { return strings.Trim(strings.Replace(text, ".", "", 1), "-0 \t\r\n") }
	if digits(text) != digits(strconv.FormatFloat(number, 'f', -1, 64)) {
		e.err = fmt.Errorf("%.40q has more digits than a number of XPath keeps; select it as text, or compare it with a text in quotes", text)
	}
}
