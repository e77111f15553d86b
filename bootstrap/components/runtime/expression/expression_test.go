package expression

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redpanda-data/benthos/v4/public/service"
)

func TestAnErrorNamesTheExpressionThatHasFailed(t *testing.T) {
	list, err := ParseEach("values", "this.lines.not_empty()", []string{"this.sku.\nuppercase()", "this.unit.lowercase()"})
	if err != nil {
		t.Fatal(err)
	}
	for content, want := range map[string]string{
		`{"lines": []}`:              "for-each: field `this.lines`: array value is empty",
		`{"lines": [{"unit": "m"}]}`: "element 1: value 1: expected string value",
		`{"lines": [{"sku": "a", "unit": "m"}, {"sku": "b"}]}`: "element 2: value 2: expected string value",
	} {
		if _, err := list.Rows(Subject{service.NewMessage([]byte(content))}); !strings.HasPrefix(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %q", content, err, want)
		}
	}
}
