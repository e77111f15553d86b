package sql

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"time"

	"github.com/understudy-ha/understudy/plugins/component"
)

// parameters returns the values that the option values has for a part.
func parameters(part *component.Message, fields []bool) ([]any, error) {
	values, err := part.Values("values")
	if err != nil || len(values) == 0 {
		return nil, err
	}
	return plainAll(values, fields)
}

// plainAll applies plain to values. fields is the result of fieldsAmong for their expressions.
func plainAll(values []any, fields []bool) (list []any, err error) {
	list = make([]any, len(values))
	for i, value := range values {
		if list[i], err = plain(value); err != nil {
			return nil, component.Content(fmt.Errorf("value %d: %w", i+1, err))
		}
		if i < len(fields) && fields[i] {
			switch value := value.(type) {
			case string:
				list[i] = fieldText(value)
			case json.Number, float64:
				list[i] = fieldNumber{value}
			}
		}
	}
	return list, nil
}

// jsonValue is a list or an object. list is not nil for a list, which PostgreSQL may need as an array.
type jsonValue struct {
	text string
	list []any
}

// plain converts a value of Bloblang to one of the types that sessions encode: nil, string, []byte, bool, int64, float64, json.Number,
// time.Time and jsonValue.
func plain(value any) (any, error) {
	switch value := value.(type) {
	case nil, string, bool, int64, float64, json.Number, time.Time:
		return value, nil
	case []byte:
		if value == nil {
			return []byte{}, nil // the drivers would send NULL
		}
		return value, nil
	case int, int8, int16, int32, uint, uint8, uint16, uint32, uint64:
		return json.Number(fmt.Sprint(value)), nil
	case float32:
		return strconv.ParseFloat(fmt.Sprint(value), 64)
	case fmt.Stringer:
		return value.String(), nil
	}
	encoded, err := asJSON(value)
	if list, is := value.([]any); is {
		encoded.list = append([]any{}, list...)
	}
	return encoded, err
}

func asJSON(value any) (jsonValue, error) {
	text, err := json.Marshal(value)
	return jsonValue{text: string(text)}, err
}

func sizeOfAll(values []any) (bytes int) {
	for _, value := range values {
		bytes += sizeOf(value)
	}
	return bytes
}

// sizeOf returns about how many bytes a value takes in a request.
func sizeOf(value any) int {
	const overhead = 16
	switch value := value.(type) {
	case string:
		return overhead + len(value)
	case fieldText:
		return overhead + len(value)
	case fieldNumber:
		return sizeOf(value.value)
	case literal:
		return overhead + len(value)
	case []byte:
		return overhead + len(value)
	case json.Number:
		return overhead + len(value)
	case jsonValue:
		return overhead + len(value.text)
	}
	return overhead
}

// textIn returns the text of a value, or "" for a number, a time, a boolean or null.
func textIn(value any) string {
	switch value := value.(type) {
	case string:
		return value
	case fieldText:
		return string(value)
	case []byte:
		return string(value)
	case jsonValue:
		return value.text
	}
	return ""
}

var zonedTime = regexp.MustCompile(`^(\d{4}-\d\d-\d\d)[Tt ](\d\d:\d\d)(:\d\d(?:\.\d+)?)? ?(?:[Zz]|([+-]\d\d)(?::?(\d\d))?)$`)

// isInstant reports whether a value is a time with a zone.
func isInstant(value any) (is bool) {
	if text, isText := value.(string); isText {
		_, is = parseZoned(text)
		return is
	}
	_, is = value.(time.Time)
	return is
}

// parseZoned parses a date and time of ISO 8601 that has Z or an offset.
func parseZoned(text string) (at time.Time, ok bool) {
	m := zonedTime.FindStringSubmatch(text)
	if m == nil {
		return time.Time{}, false
	}
	at, err := time.Parse(time.RFC3339Nano, m[1]+"T"+m[2]+cmp.Or(m[3], ":00")+cmp.Or(m[4], "+00")+":"+cmp.Or(m[5], "00"))
	return at, err == nil
}
