// Package shape reduces JSON to what a program can rely on, so that the output of two versions can be compared.
package shape

import (
	"encoding/json"
	"errors"
	"io"
	"regexp"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	// It registers the messages that the answers of a node are made of.
	_ "github.com/understudy-ha/understudy/proto/gen/understudy/control/v1"
)

// mapFields are the JSON names of all protobuf map fields. Their keys are data, such as the id of a node.
var mapFields = func() map[string]bool {
	names := map[string]bool{}
	protoregistry.GlobalTypes.RangeMessages(func(message protoreflect.MessageType) bool {
		fields := message.Descriptor().Fields()
		for i := range fields.Len() {
			if field := fields.Get(i); field.IsMap() {
				names[field.JSONName()] = true
			}
		}
		return true
	})
	return names
}()

// word matches a value that names a state or a kind, which a program may compare. It does not match prose, numbers or ids.
var word = regexp.MustCompile(`^([a-z][a-z-]*|[A-Z][A-Z_]*)$`)

// Of returns the path and the type of each key in a sequence of JSON values. With words, it also returns the values that name a state or
// a kind. what names the text in a failure.
func Of(tb testing.TB, what, text string, words bool) (items []string) {
	tb.Helper()
	typed := func(path, kind string) {
		if !strings.HasSuffix(path, "[]") { // whether a list of texts is empty depends on the moment
			items = append(items, path+": "+kind)
		}
	}
	var visit func(path string, value any)
	visit = func(path string, value any) {
		switch value := value.(type) {
		case map[string]any:
			for key, inner := range value {
				below := strings.TrimPrefix(path+"."+key, ".")
				items = append(items, below)
				if !mapFields[key] && key != "health" { // the health in a status depends on the load of the machine
					visit(below, inner)
				}
			}
		case []any:
			typed(path, "list")
			for _, inner := range value {
				visit(path+"[]", inner)
			}
		case string:
			typed(path, "string")
			if words && word.MatchString(value) {
				items = append(items, path+" = "+value)
			}
		case float64:
			typed(path, "number")
		case bool:
			typed(path, "boolean")
		}
	}
	decoder := json.NewDecoder(strings.NewReader(text))
	for {
		var value any
		err := decoder.Decode(&value)
		if errors.Is(err, io.EOF) {
			return items
		}
		if err != nil {
			tb.Fatalf("%s: invalid JSON: %v\n%s", what, err, text)
		}
		visit("", value)
	}
}
