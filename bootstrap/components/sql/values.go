package sql

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter"
	"github.com/understudy-ha/understudy/bootstrap/components/message"
)

// values are the expressions of Bloblang that give a statement its values.
type values struct {
	mapping *bloblang.Executor
	count   int
}

func newValues(expressions []string) (*values, error) {
	var all strings.Builder
	var faults []error
	for i, expression := range expressions {
		if _, err := bloblang.Parse("root.v = " + expression); err != nil {
			text, _, _ := strings.Cut(err.Error(), "\n")
			faults = append(faults, fmt.Errorf("value %d, %q: want an expression of Bloblang, say this.id or meta(\"message-id\"): %s", i+1, expression, text))
			continue
		}
		fmt.Fprintf(&all, "root.v%d = %s\n", i, expression)
	}
	if len(faults) > 0 || len(expressions) == 0 {
		return &values{}, errors.Join(faults...)
	}
	mapping, err := bloblang.Parse(all.String())
	return &values{mapping: mapping, count: len(expressions)}, err
}

// of returns the values that a message gives. What is missing is null.
func (v *values) of(m *service.Message) ([]any, error) {
	if v.count == 0 {
		return nil, nil
	}
	result, err := message.Query(m, v.mapping)
	if err != nil {
		return nil, &adapter.ContentError{Err: fmt.Errorf("values: %w", err)}
	}
	object := map[string]any{}
	if result != nil {
		if root, err := result.AsStructured(); err == nil {
			object, _ = root.(map[string]any)
		}
	}
	list := make([]any, v.count)
	for i := range list {
		value, err := plain(object["v"+strconv.Itoa(i)])
		if err != nil {
			return nil, &adapter.ContentError{Err: fmt.Errorf("value %d: %w", i+1, err)}
		}
		list[i] = value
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
	if err := message.CheckValue(value); err != nil {
		return jsonValue{}, err
	}
	text, err := json.Marshal(value)
	return jsonValue{text: string(text)}, err
}

// sizeOf returns about how many bytes a value takes in a request.
func sizeOf(value any) int {
	const overhead = 16
	switch value := value.(type) {
	case string:
		return overhead + len(value)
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

var zonedTime = regexp.MustCompile(`^(\d{4}-\d\d-\d\d)[Tt ](\d\d:\d\d)(:\d\d(?:\.\d+)?)? ?(?:[Zz]|([+-]\d\d)(?::?(\d\d))?)$`)

// parseZoned parses a date and time of ISO 8601 that has Z or an offset.
func parseZoned(text string) (at time.Time, ok bool) {
	m := zonedTime.FindStringSubmatch(text)
	if m == nil {
		return time.Time{}, false
	}
	at, err := time.Parse(time.RFC3339Nano, m[1]+"T"+m[2]+cmp.Or(m[3], ":00")+cmp.Or(m[4], "+00")+":"+cmp.Or(m[5], "00"))
	return at, err == nil
}
