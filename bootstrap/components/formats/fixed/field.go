package fixed

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// field is a range of a record.
type field struct {
	// name is "" for a filler. start counts from 0.
	name         string
	start, width int
	// value is "" unless the field is a constant, and constant is then its padded text.
	value, constant string
	// number is nil for text.
	number *numberForm
	right  bool
	pad    string
}

// String names the field in an error.
func (f field) String() string {
	return fmt.Sprintf("%s (positions %d to %d)", strings.TrimSpace("field "+f.name), f.start+1, f.start+f.width)
}

// padded fills up a text of a width that fits.
func (f field) padded(text string, width int) string {
	if f.right {
		return strings.Repeat(f.pad, f.width-width) + text
	}
	return text + strings.Repeat(f.pad, f.width-width)
}

func (f field) unpadded(text string) string {
	if f.right {
		return strings.TrimLeft(text, f.pad)
	}
	return strings.TrimRight(text, f.pad)
}

// parse returns a string, a json.Number, or nil for a number that is blank.
func (f field) parse(text string) (any, error) {
	blank := strings.Trim(text, " ") == ""
	switch {
	case f.value != "":
		return f.value, nil
	case f.number == nil && blank:
		return "", nil
	case f.number == nil:
		return f.unpadded(text), nil
	case blank:
		return nil, nil
	case f.right:
		return f.number.parse(strings.TrimLeft(text, " "))
	}
	return f.number.parse(strings.TrimRight(text, " "))
}

// format returns the text for a value. null is blank.
func (f field) format(value any, measure ruler) (string, error) {
	var text string
	switch value := value.(type) {
	case nil:
		return strings.Repeat(" ", f.width), nil
	case string:
		text = value
	case []byte:
		text = string(value)
	case []any, map[string]any, bool:
		return "", errors.New("the value must be a text or a number: convert it in a mapping")
	default:
		encoded, err := json.Marshal(value)
		if err != nil || encoded[0] == '"' {
			return "", fmt.Errorf("%v is neither a text nor a finite number: convert it in a mapping", value)
		}
		text = string(encoded)
	}
	if f.number != nil {
		return f.formatNumber(text)
	}
	breaks := func(r rune) bool { return unicode.IsControl(r) && r != '\t' }
	if !utf8.ValidString(text) || strings.ContainsFunc(text, breaks) {
		return "", fmt.Errorf("%.60q has a line break, a control character, or bytes that are not UTF-8: replace them", text)
	}
	width, err := measure.width(text)
	if err != nil {
		return "", err
	}
	if width > f.width {
		return "", fmt.Errorf("%.60q has the width %d, and does not fit: shorten it", text, width)
	}
	return f.padded(text, width), nil
}

// formatNumber puts zeros between the sign and the digits, and spaces outside of both.
func (f field) formatNumber(text string) (string, error) {
	sign, digits, err := f.number.format(text)
	if err != nil {
		return "", err
	}
	if len(sign)+len(digits) > f.width {
		return "", fmt.Errorf("%.60s needs the width %d, and does not fit", text, len(sign)+len(digits))
	}
	if f.pad == "0" {
		return sign + f.padded(digits, len(sign)+len(digits)), nil
	}
	return f.padded(sign+digits, len(sign)+len(digits)), nil
}
