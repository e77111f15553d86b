package javascript

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/dop251/goja"

	"github.com/understudy-ha/understudy/bootstrap/components/messageid"
	"github.com/understudy-ha/understudy/plugins/component"
)

// MetaNextService is the metadata that message.setNextServiceId sets.
const MetaNextService = "next_service_id"

// Methods returns the names of the methods of the object message.
func Methods() []string { return slices.Sorted(maps.Keys(messageObject(nil))) }

// messageObject returns the methods with which a script reads and changes a part. An error becomes an exception.
func messageObject(part *component.Message) map[string]any {
	get := func(key string) any {
		switch value := part.Metadata[key].(type) {
		case nil:
			return nil
		case []byte:
			return string(value)
		default:
			return fmt.Sprint(value)
		}
	}
	set := func(key string, value goja.Value) error {
		if isMissing(value) {
			return fmt.Errorf("the value for the metadata %q is null or undefined", key)
		}
		part.Metadata[key] = value.String()
		return nil
	}
	has := func(key string) bool { return part.Metadata[key] != nil }
	content := func() (string, error) {
		if !utf8.Valid(part.Content) {
			return "", errors.New("the content is not UTF-8; convert it with the service charset")
		}
		return string(part.Content), nil
	}
	setContent := func(text goja.Value, encoding string) error {
		switch {
		case isMissing(text):
			return errors.New("the new content is null or undefined")
		case encoding != "" && !strings.EqualFold(strings.ReplaceAll(encoding, "-", ""), "utf8"):
			return fmt.Errorf("cannot write %s; write UTF-8, and convert it with the service charset", encoding)
		}
		part.Content = []byte(text.String())
		return nil
	}
	return map[string]any{
		"getContent": content, "getStringPayload": content, "setContent": setContent, "setStringPayload": setContent,
		"getMetadataValue": get, "addMetadata": set, "addMessageHeader": set, "headersContainsKey": has, "containsKey": has,
		"removeMessageHeader": func(key string) { delete(part.Metadata, key) },
		"getContentEncoding":  func() string { return "UTF-8" },
		"getSize":             func() int { return len(part.Content) },
		"getUniqueId":         func() string { return messageid.Of(part) },
		"setNextServiceId":    func(id string) { part.Metadata[MetaNextService] = id },
	}
}

func isMissing(value goja.Value) bool {
	return value == nil || goja.IsNull(value) || goja.IsUndefined(value)
}

// logObject returns the methods of log. Each {} in the text is replaced by the next argument.
func logObject(ctx context.Context, log *slog.Logger) map[string]any {
	methods := map[string]any{}
	for name, level := range map[string]slog.Level{
		"trace": slog.LevelDebug, "debug": slog.LevelDebug, "info": slog.LevelInfo, "warn": slog.LevelWarn, "error": slog.LevelError,
	} {
		methods[name] = func(text string, arguments ...string) {
			var line strings.Builder
			for _, argument := range arguments {
				if before, after, found := strings.Cut(text, "{}"); found {
					line.WriteString(before + argument)
					text = after
				}
			}
			log.Log(ctx, level, line.String()+text)
		}
	}
	return methods
}
