package javascript

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/dop251/goja"

	"github.com/understudy-ha/understudy/bootstrap/components/steps/messageid"
	"github.com/understudy-ha/understudy/plugins/component"
)

// MetaNextService is the metadata that message.setNextServiceId sets.
const MetaNextService = "next_service_id"

var errNoContent = errors.New("the new content is null or undefined")

// Methods returns the names of the methods of the object message, with the option interlok.
func Methods() []string { return slices.Sorted(maps.Keys(interlokMessage(nil, nil))) }

// metadataText returns a value as a string, or nil.
func metadataText(part *component.Message, key string) any {
	switch value := part.Metadata[key].(type) {
	case nil:
		return nil
	case string:
		return value
	case []byte:
		return string(value)
	default:
		return fmt.Sprint(value)
	}
}

// messageObject returns the methods with which a script reads and changes a part. An error becomes an exception.
// keyOf returns the metadata key for a name in the script.
func messageObject(part *component.Message, keyOf func(string) string) map[string]any {
	get := func(key string) any { return metadataText(part, keyOf(key)) }
	set := func(key string, value goja.Value) error {
		if isMissing(value) {
			return fmt.Errorf("the value for the metadata %q is null or undefined", key)
		}
		part.Metadata[keyOf(key)] = value.String()
		return nil
	}
	has := func(key string) bool { return part.Metadata[keyOf(key)] != nil }
	content := func() (string, error) {
		if !utf8.Valid(part.Content) {
			return "", errors.New("the content is not UTF-8; convert it with the service charset")
		}
		return string(part.Content), nil
	}
	setContent := func(text goja.Value, encoding string) error {
		switch {
		case isMissing(text):
			return errNoContent
		case encoding != "" && !strings.EqualFold(strings.ReplaceAll(encoding, "-", ""), "utf8"):
			return fmt.Errorf("cannot write %s; write UTF-8, and convert it with the service charset", encoding)
		}
		part.Content = []byte(text.String())
		return nil
	}
	return map[string]any{
		"getContent": content, "getStringPayload": content, "setContent": setContent, "setStringPayload": setContent,
		"getMetadataValue": get, "addMetadata": set, "addMessageHeader": set, "headersContainsKey": has, "containsKey": has,
		"removeMessageHeader": func(key string) { delete(part.Metadata, keyOf(key)) },
		"getContentEncoding":  func() string { return "UTF-8" },
		"getSize":             func() int { return len(part.Content) },
		"getUniqueId":         func() string { return messageid.Of(part) },
		"setNextServiceId":    func(id string) { part.Metadata[MetaNextService] = id },
	}
}

func isMissing(value goja.Value) bool {
	return value == nil || goja.IsNull(value) || goja.IsUndefined(value)
}

// logMethods has the two methods of log for each level.
var logMethods = []struct {
	write, isEnabled string
	level            slog.Level
}{
	{"trace", "isTraceEnabled", slog.LevelDebug},
	{"debug", "isDebugEnabled", slog.LevelDebug},
	{"info", "isInfoEnabled", slog.LevelInfo},
	{"warn", "isWarnEnabled", slog.LevelWarn},
	{"error", "isErrorEnabled", slog.LevelError},
}

// logObject returns the methods of log. Each {} in the text is replaced by the next argument.
func logObject(least slog.Level, write func(slog.Level, string)) map[string]any {
	methods := make(map[string]any, 2*len(logMethods))
	for _, names := range logMethods {
		level := names.level
		methods[names.isEnabled] = func() bool { return level >= least }
		methods[names.write] = func(text string, arguments ...string) {
			if level < least {
				return
			}
			var line strings.Builder
			for _, argument := range arguments {
				if before, after, found := strings.Cut(text, "{}"); found {
					line.WriteString(before + argument)
					text = after
				}
			}
			write(level, line.String()+text)
		}
	}
	return methods
}
