package exact

import (
	"errors"
	"fmt"
	"time"

	"github.com/redpanda-data/benthos/v4/public/bloblang"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/builtins"
)

func registerGroupBy() { builtins.AddQueryMethod("group_by", groupBy) }

// groupBy returns an object that has, for each key, the elements with that key in their order.
func groupBy(elements []any, query func(element any) (any, error)) (any, error) {
	lists := map[string][]any{}
	for i, element := range elements {
		var key string
		value, err := query(element)
		if err == nil {
			key, err = groupKey(value)
		}
		if err != nil {
			return nil, fmt.Errorf("index %d: %w", i, err)
		}
		lists[key] = append(lists[key], element)
	}
	groups := make(map[string]any, len(lists))
	for key, list := range lists {
		groups[key] = list[:len(list):len(list)] // two calls of append() must not share the spare room
	}
	return groups, nil
}

// groupKey gives equal numbers the same text, with all their digits.
func groupKey(value any) (string, error) {
	switch value.(type) {
	case string, []byte, bool, time.Time:
		return bloblang.ValueToString(value), nil
	case nil:
		return "", errors.New(`the key is missing or null; give it a default, as in or("none")`)
	}
	n, err := fractionOf(value)
	if errors.Is(err, errUnaffected) {
		return "", errors.New("the key must be a string, a number, a boolean or a timestamp; convert it with string()")
	}
	if err != nil {
		return "", err
	}
	return bloblang.ValueToString(valueOf(n)), nil
}
