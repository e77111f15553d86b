package message

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/internal/charset"
)

// Benthos converts between bytes and parsed content without reporting what is lost (internal/message/util.go, v4.60.0). Bytes that are
// not UTF-8 become U+FFFD in both directions, and content with a value that JSON cannot hold becomes empty.

// Structured is AsStructured that accepts a byte order mark, and refuses what parsing would change.
func Structured(m *service.Message) (any, error) {
	if m.HasBytes() {
		content, err := m.AsBytes()
		if err != nil {
			return nil, err
		}
		text, err := charset.JSON(content)
		if err != nil {
			return nil, err
		}
		if err := checkKeys(text); err != nil {
			return nil, err
		}
		if m.HasStructured() {
			return m.AsStructured()
		}
		if err := CheckParsedSize(text); err != nil {
			return nil, err
		}
		if len(text) < len(content) {
			return parseAfterBOM(m, content)
		}
	}
	return m.AsStructured()
}

// parseAfterBOM parses content that begins with a byte order mark, and leaves the message with both the result and the same bytes. A
// step that only reads a field then passes the message on unchanged.
func parseAfterBOM(m *service.Message, content []byte) (any, error) {
	own := slices.Clone(content)
	m.SetBytes(own)
	copy(own, "   ")
	defer copy(own, charset.BOM)
	return m.AsStructured()
}

// valueError describes a value that JSON cannot hold.
type valueError struct {
	cause error
	// path leads to the value, the innermost key first.
	path   []string
	reason string
}

func (e *valueError) Unwrap() error { return e.cause }

func (e *valueError) Error() string {
	path := slices.Clone(e.path)
	slices.Reverse(path)
	if len(path) == 0 {
		return "JSON cannot hold the value: " + e.reason
	}
	return fmt.Sprintf("JSON cannot hold the value at %.200q: %s", strings.Join(path, "."), e.reason)
}

// CheckValue returns an error if a value, or one inside of it, cannot be written as JSON unchanged, or if the JSON would be too large.
func CheckValue(value any) error {
	if err := CheckWrittenSize(value, 0); err != nil { // first, because it stops early
		return err
	}
	if err := checkValue(value); err != nil {
		return err
	}
	return nil
}

func checkValue(value any) *valueError {
	switch value := value.(type) {
	case nil, bool, int, int64, uint64, []byte, json.Number:
	case string:
		if !utf8.ValidString(value) {
			return &valueError{cause: charset.ErrNotUTF8, reason: "the string is not UTF-8; " + charset.Remedy + `; for binary data use encode("base64")`}
		}
	case float64:
		if math.IsNaN(value) || math.IsInf(value, 0) {
			return &valueError{reason: fmt.Sprintf("it is %v; check the input of the calculation, or use null", value)}
		}
	case map[string]any:
		for key, inner := range value {
			if !utf8.ValidString(key) {
				return &valueError{cause: charset.ErrNotUTF8, reason: "a key is not UTF-8; " + charset.Remedy}
			}
			if err := checkValue(inner); err != nil {
				err.path = append(err.path, key)
				return err
			}
		}
	case []any:
		for i, inner := range value {
			if err := checkValue(inner); err != nil {
				err.path = append(err.path, strconv.Itoa(i))
				return err
			}
		}
	default:
		if _, err := json.Marshal(value); err != nil {
			return &valueError{reason: err.Error()}
		}
	}
	return nil
}

// holdable returns a copy of a value that JSON can hold: strings that are not UTF-8 become bytes, and other such values null.
// So does a value that is too large.
func holdable(value any) any {
	if CheckWrittenSize(value, 0) != nil {
		return nil
	}
	if checkValue(value) == nil {
		return value
	}
	switch value := value.(type) {
	case string:
		return []byte(value)
	case map[string]any:
		out := make(map[string]any, len(value))
		for key, inner := range value {
			if !utf8.ValidString(key) {
				key = strconv.Quote(key)
			}
			out[key] = holdable(inner)
		}
		return out
	case []any:
		out := make([]any, len(value))
		for i, inner := range value {
			out[i] = holdable(inner)
		}
		return out
	}
	return nil
}

// Clone returns a copy of a value that shares no list and no object with it.
func Clone(value any) any {
	switch value := value.(type) {
	case map[string]any:
		out := make(map[string]any, len(value))
		for key, inner := range value {
			out[key] = Clone(inner)
		}
		return out
	case []any:
		out := make([]any, len(value))
		for i, inner := range value {
			out[i] = Clone(inner)
		}
		return out
	}
	return value
}

// CheckPart is CheckValue for the parsed content and the metadata of a part. Strings in metadata may hold any bytes, as file names do.
func CheckPart(m *service.Message) error {
	if m.HasStructured() && !m.HasBytes() { // content that could not be written never has bytes
		content, _ := m.AsStructured() // it is structured
		if err := CheckValue(content); err != nil {
			return err
		}
	}
	return m.MetaWalkMut(func(key string, value any) error {
		if _, isText := value.(string); isText {
			return nil
		}
		if err := CheckValue(value); err != nil {
			return fmt.Errorf("metadata %q: %w", key, err)
		}
		return nil
	})
}

// MakeHoldable changes a part that CheckPart has refused, so that it can be mirrored and stored as a failed message.
func MakeHoldable(m *service.Message) {
	if m.HasStructured() && !m.HasBytes() {
		content, _ := m.AsStructured()
		m.SetStructured(holdable(content))
	}
	changes := map[string]any{}
	_ = m.MetaWalkMut(func(key string, value any) error { // the function returns no error
		if _, isText := value.(string); !isText && CheckValue(value) != nil {
			changes[key] = holdable(value)
		}
		return nil
	})
	for key, value := range changes {
		m.MetaSetMut(key, value)
	}
}

// CheckContainer checks the values that Bloblang turns into text as JSON.
func CheckContainer(value any) error {
	switch value.(type) {
	case map[string]any, []any, map[any]any:
		return CheckValue(value)
	}
	return nil
}
