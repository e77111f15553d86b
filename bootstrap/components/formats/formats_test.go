package formats

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
	"github.com/redpanda-data/benthos/v4/public/service"

	_ "github.com/redpanda-data/benthos/v4/public/components/pure"
)

// run gives what a processor, as it stands in a file, makes of a content: "error: " and why it fails, or the contents of the messages.
func run(t *testing.T, processor, content string) []string {
	t.Helper()
	name, options, _ := strings.Cut(processor, ": ")
	p := processors()[name]
	parsed, err := p.spec.ParseYAML(options, nil)
	var made service.Processor
	if err == nil {
		made, err = p.make(parsed, nil)
	}
	var parts service.MessageBatch
	if err == nil {
		parts, err = made.Process(t.Context(), service.NewMessage([]byte(content)))
	}
	if err != nil {
		return []string{"error: " + err.Error()}
	}
	var got []string
	for _, m := range parts {
		text, err := m.AsBytes()
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, string(text))
	}
	return got
}

func expect(t *testing.T, what string, got []string, want ...string) {
	t.Helper()
	if len(got) != len(want) {
		t.Errorf("%s: %q, want %q", what, got, want)
		return
	}
	for i := range want {
		if !same(got[i], want[i]) {
			t.Errorf("%s:\n got %q\nwant %q", what, got, want)
		}
	}
}

// same compares JSON by what it says, and errors by a part of them.
func same(got, want string) bool {
	if fault, is := strings.CutPrefix(want, "error: "); is {
		return strings.HasPrefix(got, "error: ") && strings.Contains(got, fault)
	}
	var a, b any
	if json.Unmarshal([]byte(got), &a) != nil || json.Unmarshal([]byte(want), &b) != nil {
		return got == want
	}
	return reflect.DeepEqual(a, b)
}

func TestTablesAsPeopleSaveThem(t *testing.T) {
	const right = `[{"name":"Bolt","price":"1"},{"name":"Nut","price":"2"}]`
	for name, test := range map[string]struct{ options, content, want string }{
		"commas":                    {"", "name,price\nBolt,1\nNut,2\n", right},
		"semicolons":                {"", "name;price\r\nBolt;1\r\nNut;2\r\n", right},
		"tabs":                      {"", "name\tprice\nBolt\t1\nNut\t2", right},
		"bars":                      {"", "name|price\nBolt|1\nNut|2", right},
		"spaces after commas":       {"", "name, price\nBolt, 1\nNut, \"2\"\n", right},
		"empty cells and tabs":      {"", "a\tb\tc\n1\t\t3\n", `[{"a":"1","b":"","c":"3"}]`},
		"another one":               {"separator: '~'", "name~price\nBolt~1\nNut~2", right},
		"CR alone":                  {"", "name,price\rBolt,1\rNut,2\r", right},
		"a byte order mark":         {"", "\xef\xbb\xbfname,price\nBolt,1\nNut,2\n", right},
		"UTF-16":                    {"", "\xff\xfen\x00,\x00p\x00\n\x00a\x00,\x001\x00", `[{"n":"a","p":"1"}]`},
		"Excel's first line":        {"", "sep=;\r\nname;price\r\nBolt;1\r\nNut;2\r\n", right},
		"a title":                   {"", "Price list 2026\n\nname,price\nBolt,1\nNut,2\n", right},
		"a title of a spreadsheet":  {"", "Price list;\n;\nname;price\nBolt;1\nNut;2\n", right},
		"empty rows":                {"", "name,price\n,\nBolt,1\n\n , \nNut,2\n,\n", right},
		"empty columns at the end":  {"", "name,price,,\nBolt,1,,\nNut,2,,\n", right},
		"quotes":                    {"", "\"name\",\"price\"\n\"Bolt\",\"1\"\n\"Nut\",\"2\"\n", right},
		"no rows":                   {"", "name,price\n", `[]`},
		"nothing":                   {"", "", `[]`},
		"one name twice":            {"", "id,name,name\n1,a,b\n", `[{"id":"1","name":"a","name_2":"b"}]`},
		"no name for the first":     {"", ",id,name\n1,a,b\n", `[{"column_1":"1","id":"a","name":"b"}]`},
		"two headers":               {"", "Details,,Values\nid,name,price\n1,a,2\n", "error: no name for column 2"},
		"one column":                {"", "name\nBolt\nNut, large\n", "error: line 3 has 2 columns"},
		"short rows":                {"", "a,b,c\n1,2,3\n1,2\n4,5,6\n", `[{"a":"1","b":"2","c":"3"},{"a":"1","b":"2","c":""},{"a":"4","b":"5","c":"6"}]`},
		"no header":                 {"columns: [name, price]", "Bolt,1\nNut,2\n", right},
		"commas for decimals":       {"{decimal: ',', numbers: [p]}", "n;p\na;1.234,50\nb;-0,5\nc;\nd;1 000\n", `[{"n":"a","p":1234.50},{"n":"b","p":-0.5},{"n":"c","p":null},{"n":"d","p":1000}]`},
		"points for decimals":       {"{numbers: [p]}", "n,p\na,\"1,234.50\"\n", `[{"n":"a","p":1234.50}]`},
		"not a number":              {"{numbers: [p]}", "n,p\na,1\nb,2.b\n", `error: line 3, column p: "2.b" is no number`},
		"the other decimal mark":    {"{numbers: [p]}", "n;p\na;1,5\n", `error: "1,5" is no number`},
		"more columns than names":   {"", "a,b\n1,2,3\n1,2\n1,2\n", "error: line 2 has 3 columns"},
		"two possible separators":   {"", "a;b,c\n1;2,3\n", "error: set separator"},
		"ANSI":                      {"", "name,town\nM\xfcller,x\n", "error: windows-1252"},
		"a quote that does not end": {"", "a,b\n\"1,2\n", "error: quote"},
		"a code fence":              {"", "```csv\nname,price\nBolt,1\nNut,2\n```\n", right},
		"units below the header":    {"", "name,price\n,EUR\nBolt,1\nNut,2\n", right},
		"a total":                   {"", "name,price\nBolt,1\nNut,2\nTotal,3\n", right},
		"a price on request":        {"", "name,price\nBolt,on request\nNut,2\nRing,3\n", `[{"name":"Bolt","price":"on request"},{"name":"Nut","price":"2"},{"name":"Ring","price":"3"}]`},
		"a sum by chance":           {"", "name,price\nBolt,1\nNut,2\nRing,3\n", `[{"name":"Bolt","price":"1"},{"name":"Nut","price":"2"},{"name":"Ring","price":"3"}]`},
		"a customer called Total":   {"", "name,price\nShell,1\nBP,2\nTotal,4\n", `[{"name":"Shell","price":"1"},{"name":"BP","price":"2"},{"name":"Total","price":"4"}]`},
		"a header above the header": {"{numbers: [price]}", "Details,Values\nname,price\nBolt,1\n", "error: there is no column price for numbers: line 1 is taken for the header"},
	} {
		options := test.options
		if !strings.HasPrefix(options, "{") {
			options = "{" + options + "}"
		}
		expect(t, name, run(t, "csv: "+options, test.content), test.want)
	}
}

func TestFunctions(t *testing.T) {
	for mapping, want := range map[string]string{
		`root = "\ufeffname,town\nMüller,Köln".parse_csv().index(0).name`: `Müller`,
		`root = "a;b\r1;2".parse_csv(delimiter: ";")`:                     `[{"a":"1","b":"2"}]`,
		`root = "1,2".parse_csv(false)`:                                   `[["1","2"]]`,
	} {
		executor, err := bloblang.Parse(mapping)
		if err != nil {
			t.Errorf("%s: %v", mapping, err)
			continue
		}
		got, err := executor.Query(nil)
		text, is := got.(string)
		if !is {
			data, _ := json.Marshal(got)
			text = string(data)
		}
		if err != nil || !same(text, want) {
			t.Errorf("%s: %s, %v; want %s", mapping, text, err, want)
		}
	}
}

func TestWrongOptions(t *testing.T) {
	expect(t, "encoding", run(t, "charset: {from: nonsense}", "a"), "error: unknown encoding")
	expect(t, "separator", run(t, "csv: {separator: ';;'}", "a"), "error: separator")
}

func TestCharset(t *testing.T) {
	expect(t, "ANSI", run(t, "charset: {fallback: windows-1252}", "M\xfcller"), "Müller")
	expect(t, "to ANSI", run(t, "charset: {to: windows-1252}", "Müller"), "M\xfcller")
	expect(t, "no fallback", run(t, "charset: {}", "M\xfcller"), "error: name a fallback")
}
