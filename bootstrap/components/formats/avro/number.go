package avro

import (
	"encoding/binary"
	"math"
	"math/big"
	"strconv"
	"strings"
)

const (
	// maxDigits bounds the digits and the exponent of a decimal. Mappings calculate with as many.
	maxDigits = 1000
	// maxDecimalBytes is the size of a number with maxDigits.
	maxDecimalBytes = 416
)

func errManyDigits() error { return misfit("the number has more than %d digits", maxDigits) }

// decimal is the number digits × 10^exponent. digits has no zero at its beginning, and is empty for zero.
type decimal struct {
	negative bool
	digits   string
	exponent int
}

// parseDecimal reads a valid JSON number.
func parseDecimal(text string) (decimal, error) {
	var d decimal
	text, d.negative = strings.CutPrefix(text, "-")
	if at := strings.IndexAny(text, "eE"); at >= 0 {
		exponent, err := strconv.ParseInt(text[at+1:], 10, 16)
		if err != nil {
			return d, errManyDigits()
		}
		text, d.exponent = text[:at], int(exponent)
	}
	whole, fraction, _ := strings.Cut(text, ".")
	d.digits, d.exponent = strings.TrimLeft(whole+fraction, "0"), d.exponent-len(fraction)
	if len(d.digits) > maxDigits || max(d.exponent, -d.exponent) > maxDigits {
		return d, errManyDigits()
	}
	return d, nil
}

// reduced returns the same number without zeros at the end of its digits.
func (d decimal) reduced() decimal {
	digits := strings.TrimRight(d.digits, "0")
	if digits == "" {
		return decimal{}
	}
	return decimal{d.negative, digits, d.exponent + len(d.digits) - len(digits)}
}

// unscaled returns the number times 10^scale, or nil if that is not whole.
func (d decimal) unscaled(scale int) *big.Int {
	d = d.reduced()
	n := new(big.Int)
	if d.digits == "" {
		return n
	}
	if d.exponent+scale < 0 {
		return nil
	}
	n.SetString(d.digits+strings.Repeat("0", d.exponent+scale), 10)
	if d.negative {
		n.Neg(n)
	}
	return n
}

// parseInteger also accepts a whole number that is written as 5.0 or 1e3.
func parseInteger(text string) (int64, error) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n, nil
	}
	d, err := parseDecimal(text)
	if err != nil {
		return 0, err
	}
	n := d.unscaled(0)
	switch {
	case n == nil:
		return 0, misfit("the number is not whole")
	case !n.IsInt64():
		return 0, misfit("the number does not fit into 64 bits")
	}
	return n.Int64(), nil
}

func floatBits(s *schema) int {
	if s.base == "float" {
		return 32
	}
	return 64
}

// parseFloat returns the nearest float, unless that would change one of the digits that the text has.
func parseFloat(text string, bits int) (float64, error) {
	given, err := parseDecimal(text)
	if err != nil {
		return 0, err
	}
	given = given.reduced()
	f, err := strconv.ParseFloat(text, bits)
	if err != nil {
		return 0, misfit("the number is too large for a float of %d bits", bits)
	}
	// The shortest text of the float, that of the double to which a reader widens it, and the float with as many digits as were given.
	for _, form := range []struct{ precision, bits int }{{-1, bits}, {-1, 64}, {len(given.digits) - 1, 64}} {
		if back, err := parseDecimal(strconv.FormatFloat(f, 'e', form.precision, form.bits)); err == nil && back.reduced() == given {
			return f, nil
		}
	}
	return 0, misfit("a float of %d bits cannot keep all digits of the number; round it in a mapping, or use a decimal", bits)
}

// nonFinite returns the value of the strings that stand for floats which JSON lacks.
func nonFinite(text string) (f float64, known bool) {
	switch text {
	case "NaN":
		return math.Float64frombits(0x7ff8 << 48), true // as Java writes it
	case "Infinity":
		return math.Inf(1), true
	case "-Infinity":
		return math.Inf(-1), true
	}
	return 0, false
}

func appendFloat(out []byte, f float64, bits int) []byte {
	switch size := math.Abs(f); {
	case math.IsNaN(f):
		return append(out, `"NaN"`...)
	case math.IsInf(f, 1):
		return append(out, `"Infinity"`...)
	case math.IsInf(f, -1):
		return append(out, `"-Infinity"`...)
	case size != 0 && (size < 1e-6 || size >= 1e21):
		return strconv.AppendFloat(out, f, 'e', -1, bits)
	}
	return strconv.AppendFloat(out, f, 'f', -1, bits)
}

// appendDecimal writes a number in two's complement as JSON, with all places of its scale.
func appendDecimal(out, data []byte, scale int64) ([]byte, error) {
	if len(data) == 0 {
		return nil, misfit("a decimal has no bytes")
	}
	if len(data) > maxDecimalBytes || scale > maxDigits || scale < -maxDigits {
		return nil, errManyDigits()
	}
	n := new(big.Int).SetBytes(data)
	if data[0] >= 0x80 {
		n.Sub(new(big.Int).Lsh(big.NewInt(1), uint(8*len(data))), n)
		out = append(out, '-')
	}
	digits := n.String()
	switch {
	case scale == 0:
		return append(out, digits...), nil
	case scale < 0:
		return strconv.AppendInt(append(out, digits+"e"...), -scale, 10), nil
	}
	digits = strings.Repeat("0", max(int(scale)+1-len(digits), 0)) + digits
	point := len(digits) - int(scale)
	return append(out, digits[:point]+"."+digits[point:]...), nil
}

// appendBigDecimal is appendDecimal for data that includes its scale.
func appendBigDecimal(out []byte, data input) ([]byte, error) {
	unscaled, err := data.bytes()
	if err != nil {
		return nil, err
	}
	scale, err := data.long()
	if err != nil {
		return nil, err
	}
	if len(data) > 0 {
		return nil, misfit("%d bytes are left after a big-decimal", len(data))
	}
	return appendDecimal(out, unscaled, scale)
}

// decimalBytes returns the content of the bytes or the fixed that holds a decimal.
func decimalBytes(s *schema, text string) ([]byte, error) {
	d, err := parseDecimal(text)
	if err != nil {
		return nil, err
	}
	n := d.unscaled(s.scale)
	switch {
	case n == nil:
		return nil, misfit("the number has more than the %d decimal places of its type; round it in a mapping", s.scale)
	case d.digits != "" && len(d.digits)+d.exponent+s.scale > s.precision:
		return nil, misfit("the number has more than the %d digits that its type allows before the point", s.precision-s.scale)
	case s.size > maxDecimalBytes, n.BitLen() >= 8*maxDecimalBytes:
		return nil, errManyDigits()
	}
	return twosComplement(n, s.size), nil
}

func bigDecimalBytes(text string) ([]byte, error) {
	d, err := parseDecimal(text)
	if err != nil {
		return nil, err
	}
	return binary.AppendVarint(appendBytes(nil, twosComplement(d.unscaled(-d.exponent), 0)), int64(-d.exponent)), nil
}

// twosComplement returns n in as few bytes as possible, but in at least so many.
func twosComplement(n *big.Int, least int) []byte {
	if n.Sign() >= 0 {
		return n.FillBytes(make([]byte, max(n.BitLen()/8+1, least)))
	}
	data := twosComplement(new(big.Int).Not(n), least)
	for i := range data {
		data[i] = ^data[i]
	}
	return data
}
