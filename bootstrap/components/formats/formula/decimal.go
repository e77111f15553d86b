package formula

import (
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"strings"

	"github.com/cockroachdb/apd/v3"
)

// maxPlaces is the most decimal places that a number is written with, or rounded to.
const maxPlaces = 100

var (
	numberPattern     = regexp.MustCompile(`^[-+]?(?:\d{1,100}(?:\.\d{0,100})?|\.\d{1,100})(?:[eE][-+]?\d{1,3})?$`)
	errDivisionByZero = errors.New("division by zero")
)

// ParseDecimal reads a number exactly, with its trailing zeros.
func ParseDecimal(text string) (*apd.Decimal, error) {
	if text = strings.TrimSpace(text); !numberPattern.MatchString(text) {
		return nil, fmt.Errorf("%.40q is not a number", text)
	}
	d, _, err := apd.NewFromString(text)
	return d, err
}

// FormatDecimal writes a number without an exponent, and zero without a sign.
func FormatDecimal(d *apd.Decimal) string {
	if d.IsZero() {
		d = apd.New(0, min(d.Exponent, 0))
	}
	return d.Text('f')
}

// Rounding is a number of decimal places, and a rule for the digits after them.
type Rounding struct {
	places int32
	mode   apd.Rounder
}

// NewRounding checks the places and the name of the mode.
func NewRounding(places int64, mode string) (Rounding, error) {
	if places < 0 || places > maxPlaces {
		return Rounding{}, fmt.Errorf("places must be between 0 and %d", maxPlaces)
	}
	switch rounder := apd.Rounder(mode); rounder {
	case apd.RoundHalfUp, apd.RoundHalfEven, apd.RoundHalfDown, apd.RoundUp, apd.RoundDown, apd.RoundCeiling, apd.RoundFloor:
		return Rounding{int32(places), rounder}, nil
	default:
		return Rounding{}, fmt.Errorf("the rounding mode %q is not one of half_up, half_even, half_down, up, down, ceiling and floor", mode)
	}
}

// Divide rounds the exact quotient. apd's own division rounds to significant digits, so that the result would be rounded twice.
func (r Rounding) Divide(a, b *apd.Decimal) (*apd.Decimal, error) {
	if b.IsZero() {
		return nil, errDivisionByZero
	}
	return r.round(new(big.Rat).Quo(fractionOf(a), fractionOf(b))), nil
}

func (r Rounding) round(exact *big.Rat) *apd.Decimal {
	scaled := new(big.Rat).Mul(new(big.Rat).Abs(exact), fractionOf(apd.New(1, r.places)))
	whole, rest := new(big.Int).QuoRem(scaled.Num(), scaled.Denom(), new(big.Int))
	d := &apd.Decimal{Negative: exact.Sign() < 0, Exponent: -r.places}
	d.Coeff.SetMathBigInt(whole)
	if rest.Sign() != 0 && r.mode.ShouldAddOne(&d.Coeff, d.Negative, rest.Lsh(rest, 1).Cmp(scaled.Denom())) {
		d.Coeff.Add(&d.Coeff, apd.NewBigInt(1))
	}
	return d
}

func fractionOf(d *apd.Decimal) *big.Rat {
	fraction, _ := new(big.Rat).SetString(d.Text('f')) // d is finite
	return fraction
}
