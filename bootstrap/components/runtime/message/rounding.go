package message

import (
	"bytes"
	"fmt"
	"iter"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
)

// Roundings detects the numbers that a step with binary floats has changed. It has each number of the input that a float64 cannot keep,
// by the float64 that it would become.
type Roundings map[float64]string

// NumberScope selects the numbers of a JSON text.
type NumberScope struct {
	// SkipsIntegers is for a step that keeps integers of any length. InStrings is for one that can convert text to numbers.
	SkipsIntegers, InStrings bool
}

// FindRoundings returns the Roundings of an input, or nil if it has none.
func FindRoundings(input []byte, scope NumberScope) (found Roundings) {
	for number := range numbersIn(input, scope.InStrings) {
		if scope.SkipsIntegers && !bytes.ContainsAny(number, ".eE") {
			continue
		}
		if scope.InStrings && len(number) <= floatDigits && !bytes.ContainsAny(number, "eE") { // it is exact, or no number
			continue
		}
		value, exact := ExactFloat(string(number))
		if scope.InStrings && value == 0 { // no number, such as a date, or a piece of a UUID such as 912e-456
			continue
		}
		if !exact && !isSpelledOut(string(number), value) {
			if found == nil {
				found = Roundings{}
			}
			found[finite(value)] = string(number)
		}
	}
	return found
}

// Check returns an error if a result has one of the changed numbers. With inStrings it also looks inside of strings.
func (r Roundings) Check(result []byte, inStrings bool) error {
	if len(r) == 0 {
		return nil
	}
	for number := range numbersIn(result, inStrings) {
		value, isFloat := ExactFloat(string(number))
		if original, found := r[value]; found && isFloat {
			return fmt.Errorf("the number %.50s has more digits than a 64-bit float keeps, and would become %.50s; use a mapping, which keeps all digits, or make it a string first",
				original, number)
		}
	}
	return nil
}

// Except removes the floats that an input has as exact numbers too, so that a result may contain them.
func (r Roundings) Except(input []byte) {
	if len(r) == 0 {
		return
	}
	for number := range numbersIn(input, true) {
		if value, exact := ExactFloat(string(number)); exact {
			delete(r, value)
		}
	}
}

// isSpelledOut reports whether a number is a short decimal as C writes its float64 with 17 digits, such as 0.10000000000000001 for 0.1.
// In a large number, or in one without such a run of zeros or nines, the last digits could be meant.
func isSpelledOut(number string, value float64) bool {
	short, _ := ExactFloat(strconv.FormatFloat(value, 'g', 12, 64))
	return math.Abs(value) < 1e9 && short == value && number == strconv.FormatFloat(value, 'g', 17, 64)
}

// finite returns what jq writes for a float64: the largest one in place of an infinity.
func finite(value float64) float64 { return max(-math.MaxFloat64, min(value, math.MaxFloat64)) }

// numbersIn yields the numbers in JSON, and if inStrings is set also those inside of strings.
func numbersIn(text []byte, inStrings bool) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		quoted := false
		for at := 0; at < len(text); at++ {
			switch c := text[at]; {
			case c == '\\':
				at++
			case c == '"':
				quoted = !quoted
			case (c == '-' || isDigit(c)) && (inStrings || !quoted):
				start := at
				for at+1 < len(text) && (isDigit(text[at+1]) || bytes.IndexByte([]byte(".eE+-"), text[at+1]) >= 0) {
					at++
				}
				if run := text[start : at+1]; isDigit(text[at]) && !yield(run) || inStrings && !yieldJoined(run, yield) {
					return
				}
			}
		}
	}
}

var signedNumber = regexp.MustCompile(`-?(\d+(?:\.\d+)?(?:[eE][+-]?\d+)?)`)

// yieldJoined yields the long numbers that touch a dot or a hyphen, as in order-9007199254740993.json. A hyphen may or
// may not be a sign. It returns false if yield has.
func yieldJoined(run []byte, yield func([]byte) bool) bool {
	if len(run) <= floatDigits || !bytes.ContainsAny(run, ".eE+-") { // numbersIn has yielded a run of digits
		return true
	}
	for _, number := range signedNumber.FindAllSubmatch(run, -1) {
		if len(number[1]) > floatDigits && (!yield(number[0]) || !yield(number[1])) {
			return false
		}
	}
	return true
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// firstGap is the number above which a float64 lacks some integers.
const firstGap = 1 << 53

// CheckLargeFloats returns an error if a structured result has a float beyond the exact integers that is not a number of the input.
func CheckLargeFloats(result any, input []byte) error {
	var inner iter.Seq[any]
	switch value := result.(type) {
	case []any:
		inner = slices.Values(value)
	case map[string]any:
		inner = maps.Values(value)
	case float64:
		if math.Abs(value) >= firstGap && !hasNumber(input, value) {
			return fmt.Errorf("a calculation with a long number has given the 64-bit float %v, which lacks its last digits; use a mapping, which keeps all digits", value)
		}
		return nil
	default:
		return nil
	}
	for element := range inner {
		if err := CheckLargeFloats(element, input); err != nil {
			return err
		}
	}
	return nil
}

func hasNumber(input []byte, wanted float64) bool {
	for number := range numbersIn(input, false) {
		if value, exact := ExactFloat(string(number)); exact && value == wanted {
			return true
		}
	}
	return false
}
