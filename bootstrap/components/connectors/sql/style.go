package sql

import (
	"bytes"
	"encoding/json"
	"time"
	"unicode/utf8"
)

// style has the options binary, times and special-values. The zero value is their default.
type style struct{ binaryAsText, localTimes, goSpecials bool }

// value returns the value of a cell that is not NULL.
func (s style) value(c column, cell []byte) (any, error) {
	if s.goSpecials && c.special != nil {
		if text, is := c.special(cell); is {
			return text, nil
		}
	}
	value, err := c.form(cell)
	if c.bits && s.binaryAsText {
		value = cell
	}
	switch value := value.(type) {
	case []byte:
		if s.binaryAsText && utf8.Valid(value) {
			return string(value), err
		}
	case instant:
		if s.localTimes {
			return value.local(), err
		}
	}
	return value, err
}

// local returns the instant in the zone of the node.
func (i instant) local() string {
	if at, err := time.Parse(time.RFC3339Nano, string(i)); err == nil {
		return at.Local().Format(time.RFC3339Nano)
	}
	return string(i)
}

// special returns the text that a cell has with special-values: go, if that option applies to it.
type special func(cell []byte) (text string, is bool)

func infinity(cell []byte) (string, bool) {
	text, is := map[string]string{"Infinity": "+Inf", "-Infinity": "-Inf"}[string(cell)]
	return text, is
}

func zeroFilled(cell []byte) (string, bool) { return string(cell), !json.Valid(cell) }

func zeroDate(layout string) special {
	text := time.Time{}.Format(layout)
	return func(cell []byte) (string, bool) { return text, !bytes.ContainsAny(cell, "123456789") }
}
