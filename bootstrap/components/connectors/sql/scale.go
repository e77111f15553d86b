package sql

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

var (
	// scaledType matches a type that declares how many decimals it keeps, and captures that number.
	scaledType  = regexp.MustCompile(`^\w+\(\d+,(\d+)\)`)
	decimalText = regexp.MustCompile(`^\s*[+-]?(\d*)(?:\.(\d*))?(?:[eE]([+-]?\d+))?\s*$`)
)

// checkScale refuses a value that a column of a type would round.
func checkScale(value any, typ string) error {
	declared := scaledType.FindStringSubmatch(typ)
	if declared == nil {
		return nil
	}
	if scale, _ := strconv.Atoi(declared[1]); !losesDigits(numberText(value), scale) {
		return nil
	}
	return contentFault(fmt.Sprintf("the number has more decimals than its column of type %s keeps: "+
		"end the expression with .round_to(%s), or with .number() to let the server round", typ, declared[1]))
}

// numberText returns the text of a value that may be a number, or "".
func numberText(value any) string {
	switch value := value.(type) {
	case string:
		return value
	case json.Number:
		return value.String()
	case float64:
		return floatText(value)
	}
	return ""
}

// splitDecimal returns the significant digits of a number, and how many of them precede the point. That count is negative for 0.01. Zero and
// a text that is no number have no digits.
func splitDecimal(text string) (digits string, whole int64) {
	m := decimalText.FindStringSubmatch(text)
	if m == nil {
		return "", 0
	}
	exponent, _ := strconv.ParseInt(m[3], 10, 32) // 0 if it is missing, and the nearest limit if it is too large
	digits = strings.TrimLeft(m[1]+m[2], "0")
	return strings.TrimRight(digits, "0"), int64(len(digits)-len(m[2])) + exponent
}

func hasFraction(text string) bool {
	if !strings.ContainsAny(text, ".eE") {
		return false
	}
	digits, whole := splitDecimal(text)
	return digits != "" && int64(len(digits)) > whole
}

// losesDigits reports whether a number has more decimals than scale. The error of a binary float does not count: its text has 15 to 17
// digits, and is less than a thousandth of the last decimal away from the rounded number. By chance a difference such as 6236.2 - 6226.26
// has a shorter text, which must be within a millionth.
func losesDigits(text string, scale int) bool {
	digits, whole := splitDecimal(text)
	kept := whole + int64(scale)
	if digits == "" || int64(len(digits)) <= kept {
		return false
	}
	run := 3
	if len(digits) < 15 {
		run = 6
	}
	lost := strings.Repeat("0", int(min(max(-kept, 0), int64(run)))) + digits[max(kept, 0):]
	isNear := strings.HasPrefix(lost, strings.Repeat("0", run)) || strings.HasPrefix(lost, strings.Repeat("9", run))
	return !isNear || len(digits) < 10 || len(digits) > 17
}
