package builtins

import (
	"strings"
	"testing"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
)

func TestErrorsNameTheField(t *testing.T) {
	for expression, want := range map[string]string{
		"this.text.number()":     "field `this.text`: \"x\" is not a decimal number",
		"this.none.number()":     "expected number value, got null from field `this.none`",
		"this.none.uppercase()":  "got null from field `this.none`",
		`this.none.split(",")`:   "got null from field `this.none`",
		"this.none.repeat(2)":    "got null from field `this.none`",
		"this.none.key_values()": "got null from field `this.none`",
		"this.text.sort()":       "expected array value, got string from field `this.text` (\"x\")",
		"this.text.unquote()":    "): field `this.text`: invalid syntax",
		"this.text.parse_json()": "): field `this.text`: failed to parse value as JSON",
		"deleted().uppercase()":  "got delete",
	} {
		_, err := must(bloblang.Parse("root = " + expression)).Query(map[string]any{"text": "x"})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", expression, err, want)
		}
	}
}
