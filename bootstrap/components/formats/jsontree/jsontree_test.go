package jsontree_test

import (
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/jsontree"
)

const order = `{"z":12345678.10,"a":null,"o k":{"id":"é\n"},"lines":[{"id":1,"n":1},{"id":9007199254740993,"n":2.5,"gift":true},{"n":"3"}]}`

func TestParseKeepsOrderAndDigits(t *testing.T) {
	if value, err := jsontree.Parse([]byte(order)); err != nil || jsontree.Text(value) != order {
		t.Errorf("got %s, %v", jsontree.Text(value), err)
	}
	for _, text := range []string{"", `{"a":`, `{a: 1}`, `[1,]`, `1 2`, `"\ud83d"`, "\"\xff\"", strings.Repeat("[", 2000)} {
		if _, err := jsontree.Parse([]byte(text)); err == nil {
			t.Errorf("%.20q is accepted", text)
		}
	}
}

func TestParseYAML(t *testing.T) {
	value, err := jsontree.ParseYAML([]byte("z: 1.10\na: [true, ~, '7', 2020-01-01]"))
	if want := `{"z":1.10,"a":[true,null,"7","2020-01-01"]}`; err != nil || jsontree.Text(value) != want {
		t.Errorf("got %s, %v", jsontree.Text(value), err)
	}
	for _, text := range []string{"", "a: 010", "a: &x 1\nb: *x", "a: 1\n---\nb: 2"} {
		if _, err := jsontree.ParseYAML([]byte(text)); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

func TestPaths(t *testing.T) {
	document, _ := jsontree.Parse([]byte(order))
	for source, want := range map[string]string{
		"$.z": "12345678.10", "a": "null", "$['o k'].id": "é\n", "$.lines[-1].n": "3", "$.lines.length()": "3",
		"$.lines[*].id": "[1,9007199254740993]", "$..id": `["é\n",1,9007199254740993]`, "$.lines[0,2].n": `[1,"3"]`,
		"$.lines[:1].n": "[1]", "$.lines[-2:].n": `[2.5,"3"]`, "$.lines[7:]": "[]",
		"$.lines[?(@.n > 1)].n": "[2.5]", "$.lines[?(@.gift || @.n == '3')].n": `[2.5,"3"]`, "$.lines[?(@.id == 9007199254740992)]": "[]",
		"$.b": "not found", "$.lines[3]": "not found", "$.b[*]": "not found", "$.z.a": "not found",
		"$.lines[?(@.n in [2.5, '3'])].n": `[2.5,"3"]`, "$.lines[?(@.n > 1 && @.n nin [2.5])].n": "[]", "$.lines[?(@.n in [1)]": "invalid",
		"$..": "invalid", "$.lines.sum()": "invalid", "$.lines[?(@.n =~ /a/)]": "invalid", "$['a','z']": "invalid", "$.lines[?(": "invalid",
	} {
		got := "invalid"
		if path, err := jsontree.CompilePath(source); err == nil {
			value, err := path.Select(document)
			if got = jsontree.Text(value); err != nil {
				got = "not found"
			}
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", source, got, want)
		}
	}
}
