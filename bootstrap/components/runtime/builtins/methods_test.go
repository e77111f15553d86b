package builtins_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
)

// No method replaces a byte that is not UTF-8 by U+FFFD. What shows here after an update of Benthos needs a replacement in methods.go.
func TestMethodsDoNotGarble(t *testing.T) {
	var targets []any
	for _, text := range []string{"M\xfcller", `"M` + "\xfc" + `"`, "a: M\xfc", "a,b\n\xfc,1", "<a>\xfc</a>", "a=\xfc", "http://a/\xfc?\xfc#\xfc"} {
		targets = append(targets, text, []byte(text), []any{text}, map[string]any{"a": text}, map[string]any{text: "a"})
	}
	calls := 0
	bloblang.GlobalEnvironment().WalkMethods(func(name string, _ *bloblang.MethodView) {
		if name == "bloblang" { // its argument is a program, not content
			return
		}
		for _, arguments := range []string{``, `""`, `"."`, `"(?P<a>.)"`, `1`, `0, 2`, `"", ""`, `"(.)", "$1"`, `["a", "b"]`, `{"b": 1}`, `"hex"`, `this`} {
			query, err := bloblang.Parse("root = this." + name + "(" + arguments + ")")
			if err != nil {
				continue
			}
			for _, target := range targets {
				result, err := query.Query(target)
				if err != nil {
					continue
				}
				calls++
				if text := strings.ToLower(fmt.Sprintf("%s", result)); strings.Contains(fmt.Sprintf("%s", result), "\ufffd") || strings.Contains(text, `\ufffd`) {
					t.Errorf("%s(%s) makes %q of %q", name, arguments, result, target)
					return
				}
			}
		}
	})
	if calls < 1000 {
		t.Errorf("only %d calls", calls)
	}
}

func TestTextMethods(t *testing.T) {
	for call, want := range map[string]string{
		`"müller".uppercase()`:                                       "MÜLLER",
		`"MÜ".bytes().lowercase().type()`:                            "bytes",
		`"über uns".capitalize()`:                                    "Über Uns",
		`"example".uuid_v5()`:                                        "feb54431-301b-52bb-a6dd-e1e93e81bb9e",
		`"example".uuid_v5("x500")`:                                  "0cbd148f-768f-52fe-a1cd-0c4e6c65de91",
		`this.none.uuid_v5()`:                                        "<nil>",
		`"aüb".reverse()`:                                            "büa",
		`"00ff".decode("hex").reverse().encode("hex")`:               "ff00",
		`"00ff".decode("hex").string().bytes().encode("hex")`:        "00ff",
		`this.none.uppercase()`:                                      "failed assignment (line 1): expected string value",
		`{"a": [1.5, null]}.string()`:                                `{"a":[1.5,null]}`,
		`"[1.50, 9007199254740993]".parse_json().string()`:           "[1.5,9007199254740993]",
		`"[1.50]".parse_json(use_number: true).string()`:             "[1.50]",
		`"1 2".parse_json()`:                                         "more content after the document",
		`{"a": "<"}.format_json(no_indent: true).string()`:           `{"a":"\u003c"}`,
		`[1].format_json(" ").string()`:                              "[\n 1\n]",
		`"[1, 2.50, \"3\"]".parse_json(true).format_yaml().string()`: "- 1\n- 2.50\n- \"3\"\n",
		`"a: 1_000.5\n---\n".parse_yaml().a`:                         "1000.5",
		`"a: 1\n---\na: 2".parse_yaml()`:                             "more content after the first document",
		`"a: 1234567890123456789012".parse_yaml()`:                   "more digits",
	} {
		query, err := bloblang.Parse("root = " + call)
		var got any
		if err == nil {
			got, err = query.Query(map[string]any{})
		}
		if err != nil && !strings.Contains(err.Error(), want) || err == nil && fmt.Sprint(got) != want {
			t.Errorf("%s: %v, %v; want %s", call, got, err, want)
		}
	}
}
