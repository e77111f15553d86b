package logid

import (
	"fmt"
	"log/slog"
	"reflect"
	"slices"
)

// keys are those of the attributes that have the id of a message, or a list of ids.
var keys = []string{"message-id", "parent-message-id", "message_ids", "replaced-by"}

// Attr applies Of to the ids in an attribute of a log line.
func Attr(attr slog.Attr) slog.Attr {
	if !slices.Contains(keys, attr.Key) {
		return attr
	}
	// A list may have a named type, and one from the log of a plugin is a []any.
	list := reflect.ValueOf(attr.Value.Any())
	if list.Kind() != reflect.Slice {
		return slog.String(attr.Key, Of(attr.Value.String()))
	}
	shown := make([]string, list.Len())
	for i := range shown {
		shown[i] = Of(fmt.Sprint(list.Index(i)))
	}
	return slog.Any(attr.Key, shown)
}
