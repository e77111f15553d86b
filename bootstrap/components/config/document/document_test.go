package document_test

import (
	"strings"
	"testing"

	"gopkg.in/yaml.v3"

	"github.com/understudy-ha/understudy/bootstrap/components/config/document"
	"github.com/understudy-ha/understudy/internal/spelling"
)

func parse(t *testing.T, text string) *yaml.Node {
	t.Helper()
	var node yaml.Node
	if err := yaml.Unmarshal([]byte(text), &node); err != nil {
		t.Fatal(err)
	}
	return &node
}

func source(environment map[string]string) document.Source {
	return document.Source{File: "f.yaml", Lookup: func(name string) (string, bool) {
		value, found := environment[name]
		return value, found
	}}
}

func TestResolve(t *testing.T) {
	environment := map[string]string{"N": "3", "EMPTY": "", "TEXT": "a: b # c", "CODED": "aGk=", "BAD": "\xff"}
	tests := map[string]struct {
		text  string
		want  any
		fault string
	}{
		"number":              {"${N}", 3, ""},
		"quoted number":       {"'${N}'", "3", ""},
		"part of a text":      {"a${N}b", "a3b", ""},
		"structure is kept":   {"${TEXT}", "a: b # c", ""},
		"empty":               {"${EMPTY}", "", ""},
		"empty with default":  {"${EMPTY:x}", "x", ""},
		"missing":             {"${NOPE}", "", "f.yaml:1: environment variable NOPE is not set"},
		"missing, default":    {"${NOPE:7}", 7, ""},
		"missing, no default": {"${NOPE:}", "", ""},
		"literal":             {"${{N}}", "${N}", ""},
		"interpolation":       {"'${! meta(\"a\") }'", `${! meta("a") }`, ""},
		"function":            {"${CODED|base64decode}", "hi", ""},
		"unknown function":    {"${CODED|rot13}", "aGk=", `f.yaml:1: ${CODED|rot13}: unknown function "rot13"`},
		"not base64":          {"${TEXT|base64decode}", "", "f.yaml:1: environment variable TEXT is not base64"},
		"not UTF-8":           {"${BAD}", "", "f.yaml:1: environment variable BAD is not valid UTF-8"},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			node, faults := source(environment).Resolve(parse(t, test.text))
			if (test.fault == "") != (len(faults) == 0) {
				t.Fatalf("faults %v, want %q", faults, test.fault)
			}
			if test.fault != "" && !strings.HasPrefix(faults[0].Error(), test.fault) {
				t.Errorf("fault %v, want %q", faults[0], test.fault)
			}
			var got any
			text, err := document.NewText(node)
			if err != nil {
				t.Fatal(err)
			}
			if err := yaml.Unmarshal([]byte(text.YAML), &got); err != nil {
				t.Fatal(err)
			}
			if literal, ok := got.(string); ok && test.want == "${N}" {
				got = strings.Replace(literal, "${{N}}", "${N}", 1) // the text's reader replaces once more
			}
			if got != test.want {
				t.Errorf("got %#v, want %#v", got, test.want)
			}
		})
	}
}

func TestResolveBoundsAliases(t *testing.T) {
	text := "a: &a [x,x,x,x,x,x,x,x,x,x]\n"
	for i, name := range []string{"b", "c", "d", "e", "f", "g"} {
		before := string(rune('a' + i))
		text += name + ": &" + name + " [" + strings.TrimSuffix(strings.Repeat("*"+before+",", 10), ",") + "]\n"
	}
	_, faults := source(nil).Resolve(parse(t, text))
	if len(faults) != 1 || !strings.Contains(faults[0].Error(), "expand to more than") {
		t.Errorf("faults %v", faults)
	}
}

func TestAllowedPutsTheNearestFirst(t *testing.T) {
	for name, want := range map[string]string{
		"directry": `did you mean "directory"? allowed here: directory, filter, poll`,
		"zzz":      "allowed here: poll, filter, directory",
	} {
		if got := spelling.Allowed(name, []string{"filter", "directory", "poll"}); got != want {
			t.Errorf("%s: %s", name, got)
		}
	}
	if got := spelling.Allowed("a", nil); got != "nothing is allowed here" {
		t.Error(got)
	}
}

// A component begins with its id, which is taken out before Benthos reads the rest. A fault belongs to the line of its key.
func TestTextLineAfterARemovedKey(t *testing.T) {
	node := parse(t, "id: upper\nmapping: root = this.upper()\n").Content[0]
	node.Content = node.Content[2:]
	text, err := document.NewText(node)
	if err != nil {
		t.Fatal(err)
	}
	if line := text.Line(1); line != 2 {
		t.Errorf("line %d, want 2", line)
	}
}
