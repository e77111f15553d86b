package sql

import (
	"time"
	"unicode/utf8"
)

// style has the options binary and times. The zero value is their default.
type style struct{ binaryAsText, localTimes bool }

// value returns the value of a cell that is not NULL.
func (s style) value(c column, cell []byte) (any, error) {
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
