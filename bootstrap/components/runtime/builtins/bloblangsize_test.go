package builtins_test

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/redpanda-data/benthos/v4/public/bloblang"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func limitResults(t *testing.T, size int64) {
	t.Helper()
	before := budget.CurrentLimits()
	budget.SetLimits(budget.Limits{Size: size, Parts: before.Parts})
	t.Cleanup(func() { budget.SetLimits(before) })
}

func isLimit(err error) bool { return errors.As(err, new(*budget.LimitError)) }

// Each call is refused for a message of a few kilobytes, and works for a small one.
func TestMethodsThatEnlarge(t *testing.T) {
	limitResults(t, 50_000)
	input := func(n int) map[string]any {
		var list, deep any = make([]any, n), make([]any, n)
		for range n / 2 {
			deep = map[string]any{"key": deep}
		}
		words := make([]any, n)
		for i := range words {
			words[i] = "w"
		}
		return map[string]any{"text": strings.Repeat("a,", 3*n), "list": list, "words": words, "deep": deep, "verbs": strings.Repeat("%3[1]v", n)}
	}
	for call, want := range map[string]string{
		`this.text.replace_all("a", this.text).length()`:                 "78",
		`this.text.replace("", this.text).length()`:                      "168",
		`this.text.replace_all_many(["a", this.text, ",", ""]).length()`: "36",
		`this.text.re_replace_all("(a)", "${1}" + this.text).length()`:   "84",
		`this.text.re_replace(".+", "$0".repeat(this.text.length()))`:    `"` + strings.Repeat("a,", 72) + `"`,
		`(this.text + this.text).split(",").slice(6)`:                    `["a","a","a","a","a","a",""]`,
		`this.text.bytes().split("").index(0).type()`:                    `"bytes"`,
		`this.words.join(this.text)`:                                     `"wa,a,a,a,a,a,w"`,
		`this.verbs.format(this.text)`:                                   `"a,a,a,a,a,a,a,a,a,a,a,a,"`,
		`this.text.re_find_all("a").length()`:                            "6",
		`this.text.re_find_all_submatch("(a)(,)").index(0)`:              `["a,","a",","]`,
		`this.text.re_find_all_object("(?P<it>\\w)").index(0)`:           `{"0":"a","it":"a"}`,
		`this.without("deep", "words", "verbs").explode("list")`:         `[{"list":null,"text":"a,a,a,a,a,a,"},{"list":null,"text":"a,a,a,a,a,a,"}]`,
		`this.deep.collapse()`:                                           `{"key.0":null,"key.1":null}`,
		`this.words.enumerated().index(1)`:                               `{"index":1,"value":"w"}`,
		`this.text.repeat(this.list.length()).length()`:                  "24",
		`range(0, this.text.length() * 10).length()`:                     "120",
	} {
		query, err := bloblang.Parse("root = " + call)
		must(t, err)
		result, err := query.Query(input(2))
		if text, _ := json.Marshal(result); err != nil || string(text) != want {
			t.Errorf("%s: %s, %v; want %s", call, text, err, want)
		}
		if _, err := query.Query(input(1000)); !isLimit(err) {
			t.Errorf("%s of a large message: %v", call, err)
		}
	}
}
