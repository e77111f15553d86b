package sql

import (
	"regexp"
	"time"
)

// This file has the values that if-ambiguous: fail refuses, because the message does not show what they mean.

// fieldText is a string that an expression has taken from the message unchanged. It may have been read from a column: as the Base64 of a
// binary one, or as the string in a JSON one.
type fieldText string

// fieldNumber is a json.Number or a float64 that an expression has taken from the message unchanged, so nobody has chosen to round it.
type fieldNumber struct{ value any }

var (
	errAmbiguousBinary = contentFault(`text for a binary column may be Base64, as it is read, or the data itself: ` +
		`end the expression with .decode("base64") or .bytes()`)
	errAmbiguousJSON = contentFault("text for a JSON column may be a JSON string, as it is read, or a whole document: " +
		"end the expression with .format_json() or .string()")
	errAmbiguousDay = contentFault("the time is midnight in its zone but another day in UTC, and the statement does not show whether its column is a date: " +
		`end the expression with .ts_format("2006-01-02") or .ts_tz("UTC")`)
)

// plainField matches an expression that selects a field or a metadata value, perhaps with a fallback.
var plainField = regexp.MustCompile(`^\s*(?:@?[A-Za-z_]\w*|(?:json|metadata)\("[^"]*"\))` +
	`(?:\.(?:\w+|"[^"]*"|(?:or|catch|get|index|not_null|not_empty)\([^()]*\)))*\s*(?:\|[^|]*)?$`)

// fieldsAmong reports for each expression whether it yields a fieldText or a fieldNumber. It returns nil if none are.
func (c *connectionConfig) fieldsAmong(expressions []string) (fields []bool) {
	if !c.refusesAmbiguous {
		return nil
	}
	for _, source := range expressions {
		fields = append(fields, plainField.MatchString(source))
	}
	return fields
}

// withoutMark returns the value in a fieldText, a fieldNumber or a fieldNull, and any other value as it is.
func withoutMark(value any) (unmarked any, isField bool) {
	switch value := value.(type) {
	case fieldText:
		return string(value), true
	case fieldNumber:
		return value.value, true
	case fieldNull:
		return nil, true
	}
	return value, false
}

// checkField refuses a fieldText for a binary or a JSON column, and a fieldNull for a JSON column.
func (s style) checkField(marked any, isBinary, isJSON bool) error {
	_, isText := marked.(fieldText)
	_, isNull := marked.(fieldNull)
	switch {
	case isNull && isJSON:
		return errAmbiguousNull
	case isText && isBinary && !s.binaryAsText:
		return errAmbiguousBinary
	case isText && isJSON:
		return errAmbiguousJSON
	}
	return nil
}

// mayMeanDay reports whether a time looks like a calendar day that its conversion to UTC would change.
func mayMeanDay(at time.Time) bool {
	hour, minute, second := at.Clock()
	return hour+minute+second+at.Nanosecond() == 0 && at.UTC().Day() != at.Day()
}
