package message

import (
	"encoding/json"
	"errors"
	"math"
	"strconv"
	"strings"

	"github.com/cockroachdb/apd/v3"
	"github.com/redpanda-data/benthos/v4/public/bloblang"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/formula"
	"github.com/understudy-ha/understudy/internal/charset"
)

// floatDigits is how many decimal digits a float64 always keeps.
const floatDigits = 15

// ExactFloat returns the float64 that is nearest to a JSON number, and whether writing it gives the same number again.
func ExactFloat(number string) (float64, bool) {
	f, err := strconv.ParseFloat(number, 64)
	if err != nil {
		return f, false
	}
	if len(number) <= floatDigits && !strings.ContainsAny(number, "eE") {
		return f, true
	}
	return f, significant(number) == significant(strconv.FormatFloat(f, 'e', -1, 64))
}

// Decimal reads a number, or a number in text, exactly.
func Decimal(value any) (*apd.Decimal, error) {
	if value == nil {
		return nil, errors.New("the value is missing or null, which is not a number")
	}
	return formula.ParseDecimal(bloblang.ValueToString(value))
}

// significant returns the significant digits of a number.
func significant(number string) string {
	if at := strings.IndexAny(number, "eE"); at >= 0 {
		number = number[:at]
	}
	return strings.Trim(strings.Replace(number, ".", "", 1), "+-0")
}

// ParseJSON parses exactly one JSON document. A number becomes a float64 if floats is set and that loses nothing, else a json.Number.
func ParseJSON(content []byte, floats bool) (any, error) {
	return RepeatedKeys{}.ParseJSON(content, floats)
}

// ParseJSON is the function of that name with this rule.
func (k RepeatedKeys) ParseJSON(content []byte, floats bool) (any, error) {
	text, err := charset.JSON(content)
	if err != nil {
		return nil, err
	}
	if err := CheckParsedSize(text); err != nil {
		return nil, err
	}
	if err := k.check(text); err != nil {
		return nil, err
	}
	value, err := decodeJSON(text)
	if err != nil || !floats {
		return value, err
	}
	return MapNumbers(value, func(number json.Number) any {
		// A long integer can be written the same as its float, and still differ from it: int64() would show that.
		if f, exact := ExactFloat(string(number)); exact && (math.Abs(f) <= 1<<53 || strings.ContainsAny(string(number), ".eE")) {
			return f
		}
		return number
	}), nil
}

// MapNumbers replaces each json.Number in a value, in place.
func MapNumbers(value any, by func(json.Number) any) any {
	switch value := value.(type) {
	case json.Number:
		return by(value)
	case map[string]any:
		for key, inner := range value {
			value[key] = MapNumbers(inner, by)
		}
	case []any:
		for i, inner := range value {
			value[i] = MapNumbers(inner, by)
		}
	}
	return value
}
