package exact

import (
	"cmp"
	"encoding/json"
	"math"
	"math/big"
	"math/bits"
	"slices"
	"strconv"
)

// small is a fraction that needs no allocation, for the prices and quantities of most calculations. It gives the results of big.Rat, or none.
//
// Both numbers are below smallLimit in size, so a float64 keeps them. The denominator is positive, except in the zero value, which stands
// for a number that does not fit.
type small struct{ numerator, denominator int64 }

const (
	smallLimit = 1 << 53
	// smallDigits is how many digits always fit.
	smallDigits = 15
)

func (s small) fits() bool { return s.denominator != 0 }

func newSmall(numerator, denominator int64) small {
	if denominator < 0 {
		numerator, denominator = -numerator, -denominator
	}
	if numerator <= -smallLimit || numerator >= smallLimit || denominator <= 0 || denominator >= smallLimit {
		return small{}
	}
	return small{numerator, denominator}
}

// smallOf is fractionOf for the usual types.
func smallOf(value any) small {
	switch value := value.(type) {
	case int64:
		return newSmall(value, 1)
	case json.Number:
		return parseSmall(value)
	case float64:
		var buffer [32]byte
		return parseSmall(strconv.AppendFloat(buffer[:0], value, 'f', -1, 64))
	}
	return small{}
}

// parseSmall reads digits with an optional minus sign and decimal point.
func parseSmall[T ~string | []byte](text T) small {
	s, sign, digits, afterPoint := small{0, 1}, int64(1), 0, false
	for i := range len(text) {
		switch c := text[i]; {
		case '0' <= c && c <= '9' && digits < smallDigits:
			s.numerator = 10*s.numerator + sign*int64(c-'0')
			digits++
			if afterPoint {
				s.denominator *= 10
			}
		case c == '-' && i == 0:
			sign = -1
		case c == '.' && !afterPoint:
			afterPoint = true
		default:
			return small{}
		}
	}
	if digits == 0 {
		return small{}
	}
	return s
}

func magnitude(n int64) int64 { return max(n, -n) }

// product multiplies two numbers of a small, and reports whether the result is below smallLimit in size.
func product(a, b int64) (int64, bool) {
	high, low := bits.Mul64(uint64(magnitude(a)), uint64(magnitude(b)))
	return a * b, high == 0 && low < smallLimit
}

// align returns the numerators of a and b over a common denominator, which is 0 if they do not fit.
func align(a, b small) (x, y, denominator int64) {
	if a.denominator == b.denominator {
		return a.numerator, b.numerator, a.denominator
	}
	x, fitsX := product(a.numerator, b.denominator)
	y, fitsY := product(b.numerator, a.denominator)
	denominator, fits := product(a.denominator, b.denominator)
	if !fitsX || !fitsY || !fits {
		return 0, 0, 0
	}
	return x, y, denominator
}

// calculateSmall applies an arithmetic operator. A division by zero does not fit.
func (o *operator) calculateSmall(a, b small) small {
	if o.symbol == "*" {
		numerator, fitsAbove := product(a.numerator, b.numerator)
		denominator, fitsBelow := product(a.denominator, b.denominator)
		if !fitsAbove || !fitsBelow {
			return small{}
		}
		return small{numerator, denominator}
	}
	switch x, y, denominator := align(a, b); {
	case o.symbol == "+":
		return newSmall(x+y, denominator)
	case o.symbol == "-":
		return newSmall(x-y, denominator)
	case o.symbol == "/":
		return newSmall(x, y)
	case o.symbol == "%" && y != 0:
		return newSmall(x%y, denominator)
	}
	return small{}
}

// runSmall returns the result of a program in the dialect Own if all its numbers are small, and else nil.
func (p program) runSmall(operands []any) any {
	stack := make([]small, 0, 8)
	for i, o := range p {
		var result small
		switch top := len(stack) - 1; {
		case o == nil && len(operands) > 0:
			next, _ := operandOf(operands[0])
			result, operands = smallOf(next.value), operands[1:]
		case o == nil || top < 1:
		case o.holds == nil:
			result, stack = o.calculateSmall(stack[top-1], stack[top]), stack[:top-1]
			if result.fits() && i == len(p)-1 {
				return result.value()
			}
		case i == len(p)-1:
			if x, y, denominator := align(stack[top-1], stack[top]); denominator != 0 {
				return slices.Contains(o.holds, cmp.Compare(x, y))
			}
		}
		if !result.fits() {
			break
		}
		stack = append(stack, result)
	}
	return nil
}

// value is valueOf.
func (s small) value() any {
	// Benthos writes a float from firstPlain up to firstExponent without an exponent. There, a float keeps nine decimal places.
	const firstPlain, keptPlaces = 1e-4, 1e9
	if s.numerator%s.denominator == 0 {
		return s.numerator / s.denominator
	}
	nearest := float64(s.numerator) / float64(s.denominator)
	isPlain := firstPlain <= math.Abs(nearest) && math.Abs(nearest) < firstExponent
	if isPlain && (keptPlaces%s.denominator == 0 || s.isPeriodic()) {
		return nearest
	}
	return valueOf(big.NewRat(s.numerator, s.denominator))
}

// isPeriodic reports whether the decimal places never end.
func (s small) isPeriodic() bool {
	rest := s.denominator >> bits.TrailingZeros64(uint64(s.denominator))
	for rest%5 == 0 {
		rest /= 5
	}
	return s.numerator%rest != 0
}

func (s small) abs() small { return small{magnitude(s.numerator), s.denominator} }

func (s small) floor() small {
	whole := s.numerator / s.denominator
	if s.numerator%s.denominator < 0 {
		whole--
	}
	return small{whole, 1}
}

func (s small) ceil() small { return small{-small{-s.numerator, s.denominator}.floor().numerator, 1} }

// round rounds halves away from zero.
func (s small) round() small {
	sign := int64(cmp.Compare(s.numerator, 0))
	return small{(2*s.numerator + sign*s.denominator) / (2 * s.denominator), 1}
}
