package xmljson

import (
	"encoding/json"
	"strconv"
	"strings"
)

// isLiteral reports whether a text is a JSON boolean, or a JSON number that keeps its value as an int64 or a float64. Leading zeros and
// exponents rule that out, because 007 and 12E3 are usually identifiers.
func isLiteral(text string) bool {
	if text == "true" || text == "false" {
		return true
	}
	whole, fraction, hasFraction := strings.Cut(strings.TrimPrefix(text, "-"), ".")
	if !isDigits(whole) || len(whole) > 1 && whole[0] == '0' || hasFraction && !isDigits(fraction) {
		return false
	}
	if !hasFraction {
		_, err := strconv.ParseInt(text, 10, 64)
		return err == nil && text != "-0"
	}
	number, err := strconv.ParseFloat(text, 64)
	return err == nil && strconv.FormatFloat(number, 'f', -1, 64) == strings.TrimSuffix(strings.TrimRight(text, "0"), ".")
}

func isDigits(text string) bool {
	return text != "" && !strings.ContainsFunc(text, func(r rune) bool { return r < '0' || r > '9' })
}

func isJSONNumber(text string) bool {
	return strings.IndexAny(text, "-0123456789") == 0 && isDigits(text[len(text)-1:]) && json.Valid([]byte(text))
}
