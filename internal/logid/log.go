package logid

import (
	"log/slog"
	"slices"
)

// keys are those of the attributes that have the id of a message, or a list of ids.
var keys = []string{"message-id", "parent-message-id", "message_ids", "replaced-by"}

// Attr applies Of to the ids in an attribute of a log line.
func Attr(attr slog.Attr) slog.Attr {
	if !slices.Contains(keys, attr.Key) {
		return attr
	}
	switch ids := attr.Value.Any().(type) {
	case []string:
		return slog.Any(attr.Key, ofAll(ids))
	case []any: // from the log of a plugin
		return slog.Any(attr.Key, ofAll(ids))
	}
	return slog.String(attr.Key, Of(attr.Value.String()))
}

func ofAll[T any](ids []T) []string {
	shown := make([]string, len(ids))
	for i, id := range ids {
		shown[i] = Of(slog.AnyValue(id).String())
	}
	return shown
}
