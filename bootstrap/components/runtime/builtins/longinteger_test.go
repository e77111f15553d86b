package builtins_test

import (
	"testing"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
)

// The nearest float of this integer is 1152921504606846976, whose shortest form is the integer again.
func TestParseJSONKeepsAnIntegerThatLooksLikeItsFloat(t *testing.T) {
	mapping, err := bloblang.Parse(`root = this.parse_json().int64()`)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := mapping.Query("1152921504606847000"); err != nil || got != int64(1152921504606847000) {
		t.Errorf("got %v, %v", got, err)
	}
}
