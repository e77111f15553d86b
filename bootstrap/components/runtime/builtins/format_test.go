package builtins_test

import (
	"encoding/json"
	"testing"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
)

func TestFormatTakesNumbersOfParsedJSON(t *testing.T) {
	query, err := bloblang.Parse("root = this.format.format(this.number)")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ format, number, want string }{
		{"%.2f", "1.5", "1.50"},
		{"%.2f", "7", "7.00"},
		{"%.2f", "12345678901234567890.125001", "12345678901234567890.13"},
		{"%.1f", "1e3", "1000.0"},
		{"%06d", "-42", "-00042"},
		{"%d", "12.0", "12"},
		{"%d", "123456789012345678901", "123456789012345678901"},
		{"%v", "1.50", "1.50"},
		{"%[1]v %6[1]s %[1]q %.1[1]f", "1.50", `1.50   1.50 "1.50" 1.5`},
	} {
		got, err := query.Query(map[string]any{"format": c.format, "number": json.Number(c.number)})
		if err != nil || got != c.want {
			t.Errorf("%s of %s: %v, %v; want %s", c.format, c.number, got, err, c.want)
		}
	}
}
