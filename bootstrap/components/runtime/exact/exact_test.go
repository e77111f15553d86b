package exact_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"os/exec"
	"strings"
	"testing"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
	"github.com/redpanda-data/benthos/v4/public/service"

	_ "github.com/understudy-ha/understudy/bootstrap/components/benthos/methods"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/builtins"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/exact"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

// newLog returns the log of the methods from now on.
func newLog() *bytes.Buffer {
	log := new(bytes.Buffer)
	message.SetLogger(slog.New(slog.NewTextHandler(log, nil)))
	return log
}

// run returns the result of a mapping, or its error after a !.
func run(mapping, document string) string {
	parsed, err := bloblang.Parse(mapping)
	if err != nil {
		return "invalid"
	}
	result, err := service.NewMessage([]byte(document)).BloblangQuery(parsed)
	if err != nil || result == nil {
		return fmt.Sprint("!", err)
	}
	content, _ := result.AsBytes()
	return string(content)
}

func TestAgreesWithPython(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("python3 is not installed")
	}
	cases, err := exec.CommandContext(t.Context(), "python3", "testdata/oracle.py").Output()
	if err != nil || len(cases) == 0 {
		t.Fatal("no cases: ", err)
	}
	templates := map[string]*service.InterpolatedString{}
	for line := range bytes.Lines(cases) {
		var expression, document string
		var want *string
		err := json.Unmarshal(line, &[]any{&expression, &document, &want})
		if err == nil && templates[expression] == nil {
			templates[expression], err = service.NewInterpolatedString(exact.Own.Template("${! " + expression + " }"))
		}
		if err != nil {
			t.Fatal(expression, err)
		}
		if got, err := templates[expression].TryString(service.NewMessage([]byte(document))); (err != nil) != (want == nil) || err == nil && got != *want {
			t.Errorf("got %q, %v for %s", got, err, line)
		}
	}
}

func TestDialects(t *testing.T) {
	const document = `{"ü": 0, "id": 123456789012345678, "long": 12345678901234567890.5, "price": 19.99, "zero": 0.00, "item": {"sku": "A"}}`
	matches := func(got, want string) bool {
		return got == want || want[0] == '!' && got[0] == '!' && strings.Contains(got, want[1:])
	}
	for _, c := range []struct{ expression, former, right string }{
		{`"0000012500".int64()`, "5440", "12500"},
		{`"0007".int64() + "0x10".int64()`, "23", "23"},
		{`"1.000".int64()`, "!", "!number() first"},
		{`"Infinity".number(0) > 0`, "true", "false"},
		{`(19.99 * 100).floor()`, "1998", "1999"},
		{`(this.price * 100).round()`, "1999", "1999"},
		{`this.price.times(100).int64()`, "!1999.00", "1999"},
		{`1 / 3`, "0.3333333333333333", "0.3333333333333333"},
		{`7.5 % 2`, "1", "1.5"},
		{`this.id * 100`, "-6101065172474983816", "12345678901234567800"},
		{`0.12345678901234567891`, "0.12345678901234568", "0.12345678901234567891"},
		{`json("long")`, "12345678901234567000", "12345678901234567890.5"},
		{`this.zero.bool()`, "true", "false"},
		{`[123456789012345679].contains(this.id)`, "false", "false"},
		{`match this.id { 123456789012345678 => 1, _ => 2 }`, "1", "1"},
		{`match [0, 1] { range(0, 3) => 0, range(0, 2) => 1 }`, "1", "1"},
		{`match 1 { "1970-01-01T00:00:01Z".ts_unix_milli() / 1000 => 1 }`, "1", "1"},
		{`match "a" { 1.ts_unix_milli() => 1, _ => 2 }`, "2", "2"},
		{`"%d".format(3.0)`, "%!d(float64=3)", "3"},
		{`"%d".format(3.5)`, "%!d(float64=3.5)", "!requires an integer"},
		{`"%s".format(this.none)`, "%!s(<nil>)", "!cannot format null"},
		{`"%s %s".format("a")`, "a %!s(MISSING)", "!does not fit"},
		{`"%s%%!%0*d".format("%!s(", 3, 7)`, "%!s(%!007", "%!s(%!007"},
		{`"%+v %+d".format(3, 3)`, "3 +3", "3 +3"},
		{`"%.2f".format(1.005)`, "1.00", "1.01"},
		{`1234567.5.string()`, "1.2345675e+06", "1234567.5"},
		{`"Mühle12".slice(5)`, "e12", "12"},
		{`content().slice(4, 6)`, `":`, "!string().slice()"},
		{`content().bytes().slice(4, 6)`, `":`, `":`},
		{`content().string().slice(content().index_of("id")).slice(0, 2)`, "id", "!string().index_of()"},
		{"let s = content().string()\nlet at = content().index_of(\"id\")\nroot = $s.slice($at, $at + 2)", "id", "!string().index_of()"},
		{`content().slice(content().string().index_of("id")).slice(0, 2)`, "id", "!string().slice()"},
		{`content().slice(content().index_of("id")).string().slice(0, 2)`, "id", "id"},
		{`"abc".slice(low: 3 / 2)`, "bc", "!decimal places"},
		{`[1, 2].index(0.5)`, "1", "!decimal places"},
		{`"a".repeat(4 / 2)`, "aa", "aa"},
		{`"P300Y".parse_duration_iso8601()`, "0", "!292 years"},
		{`"P1DT9000M".parse_duration_iso8601()`, "626400000000000", "626400000000000"},
		{`range(0, 5, 2)`, "[0,2]", "[0,2,4]"},
		{`"a: 010".parse_yaml().a`, "8", "!octal"},
		{`1700000000.123.ts_unix_milli()`, "1700000000122", "1700000000123"},
		{`"9999-12-31T00:00:00Z".ts_sub(0)`, "9223372036854775807", "253402214400000000000"},
		{`this.item.map_each(i -> i.sku)`, `{"sku":null}`, "!`this.item` is one object"},
		{`this.item.map_each(i -> i.key + i.value)`, `{"sku":"skuA"}`, `{"sku":"skuA"}`},
	} {
		log := newLog()
		if got := run(exact.Own.Mapping(c.expression), document); !matches(got, c.right) || log.Len() > 0 {
			t.Errorf("%s: got %s with the log %q, want %s", c.expression, got, log, c.right)
		}
		if got := run(exact.Benthos.Mapping(c.expression), document); !matches(got, c.former) || c.former == c.right && log.Len() > 0 {
			t.Errorf("%s in a Benthos file: got %s with the log %q, want %s", c.expression, got, log, c.former)
		}
	}
}

func TestABenthosFileWarnsOfAnInexactResult(t *testing.T) {
	for _, expression := range []string{
		`"0000012500".int64()`, `(19.99 * 100).floor()`, `"%.2f".format(1.005)`, `"Mühle12".slice(5)`, `range(0, 5, 2)`, `"P300Y".parse_duration_iso8601()`,
	} {
		log := newLog()
		if run(exact.Benthos.Mapping(expression), "{}"); !strings.Contains(log.String(), "move the mapping from the Benthos file") {
			t.Errorf("%s: the log has %q", expression, log)
		}
	}
}

const sample = `{"a": 0.1, "b": 3, "s": "x", "l": [1, 2], "if": 1, "match": 2}`

// syntax has a calculation in each construct of Bloblang.
var syntax = []string{
	"a * b", "a-b--1", "-a.abs() * -2", "none | 2 * b | 1 + 1", "!(a > b) && b >= 3 || false", "a < b == true", `s + s + "-*" + s`, "l == l",
	"root.x = a + # a * b\n  (\n b * 2\n)\nroot.y = s * b", "a / (b - 3)", "(a + none).catch(e -> e)", "deleted() == a", "b + if false { 1 }",
	"let if = a * 2\nmeta \"m n\" = $if + 1\nmeta o = deleted()\nroot = [@\"m n\" * 2, @]", "this.if + this.match * 2", "this.\n  l.0 + this.\"l\".1",
	"if a > 1 { 1 } else if b > 1 { b * a }\nelse { 3 } * 2", "if a < b {\n root.x = a * b\n} else {\n root.y = 1\n}\nelsewhere = 1",
	"match b - 4 { 1 + 1 => 0, -1 => a * 2\n 0.5 * 2 => 1, _ => 2 }", "2 * match {\n a > b => 1\n _ => b\n} + 1", `match {"a": 1} { a > 0 => a }`,
	"map twice {\n root = this * 2\n}\nroot = a.apply(\"twice\")", "l.fold(0, i -> i.tally + i.value) / 2", "l.map_each(this * 2).(x -> x.0 - 1)",
	`{"k": [a * 2,], (s + s): b % 2}`, "[\"\"\"a * \"b\n#\"\"\", \"\\\" + 1\", a * b]", "l.slice(low: b - 2)", "random_int(min: 4 / 2, max: 2) * b",
	`json("s") * json("a")`, "root.x = a * b\r\nroot.y = a\r\n", "s.map_each(i -> i.x * 2)", "(a * b).(this + 1)",
	`match 60 { "1m".parse_duration() / 1000000000 => 1 }`, `match "1970" { 9999999.ts_format("2006") => 1 }`, `match {"k": 1} { {"k": 2 / 2} => 1 }`,
	"l.index(s)", "s.repeat(none)", "range(\n 0, # from\n b\n)", `match b { range(0, 2).contains(1) => 1 }`,
	"this.l.map_each(i -> i.x.uppercase())", "l.map_each(i -> this.l.map_each(j -> j.x | this.b))", `[{"l": l}].map_each(this.l.map_each(this.x | this))`,
	`[{"l": l}].map_each(o -> o.l.filter(i -> i.x == null))`, "let v = l\nroot.l = $v.map_each(i -> i.x | b)\nroot.m = root.l.map_each(i -> i.x | i)",
}

// corrections turns the results of Benthos into those of an adapter file: decimals are exact, and a month has no length.
var corrections = strings.NewReplacer("0.30000000000000004", "0.3", "0.6000000000000001", "0.6", `{"delay_for_ns":110839937000000000}`,
	"!failed assignment (line 1): months and years have no fixed length; use ts_add_iso8601() instead")

// checkKept compares results and errors with those of the mapping as it was written.
func checkKept(t *testing.T, mapping, document string) {
	t.Helper()
	want := run(mapping, document)
	if want == "invalid" || want != run(mapping, document) {
		return
	}
	for dialect, want := range map[exact.Dialect]string{exact.Own: corrections.Replace(want), exact.Benthos: want} {
		if got := run(dialect.Mapping(mapping), document); got != want {
			t.Errorf("%s\nas %s\ngives %s, want %s", mapping, dialect.Mapping(mapping), got, want)
		}
	}
	if strings.HasSuffix(exact.Own.Mapping(mapping+"\nx = a * b"), "a * b") {
		t.Errorf("%s is not rewritten", mapping)
	}
}

func TestRewritingKeepsResults(t *testing.T) {
	for _, mapping := range syntax {
		if checkKept(t, mapping, sample); run(mapping, sample) == "invalid" {
			t.Errorf("%s is invalid", mapping)
		}
	}
	bloblang.GlobalEnvironment().WalkMethods(func(_ string, view *bloblang.MethodView) {
		for _, category := range view.TemplateData().Categories {
			for _, example := range category.Examples {
				for _, pair := range example.Results {
					if run(example.Mapping, pair[0]) == pair[1] {
						checkKept(t, example.Mapping, pair[0])
					}
				}
			}
		}
	})
}

func FuzzMapping(f *testing.F) {
	for _, mapping := range syntax {
		f.Add(mapping)
	}
	inert := bloblang.GlobalEnvironment().WithDisabledImports().Deactivated()
	f.Fuzz(func(t *testing.T, mapping string) {
		rewritten := exact.Own.Mapping(mapping)
		if _, err := inert.Parse(mapping); err != nil {
			return
		}
		if _, err := inert.Parse(rewritten); err != nil {
			t.Errorf("%q as %q: %v", mapping, rewritten, err)
		}
	})
}

func BenchmarkCalculation(b *testing.B) {
	parsed, err := exact.Parse("root = if this.n > 0 { this.price * this.n }")
	for err == nil && b.Loop() {
		_, err = parsed.Query(map[string]any{"n": json.Number("3"), "price": json.Number("19.99")})
	}
	if err != nil {
		b.Fatal(err)
	}
}

func TestTemplateKeepsPlainMetadata(t *testing.T) {
	for _, text := range []string{`${! @fs_name }-${! metadata("message-id") }`, exact.Own.Template("${! this.a * 2 }")} {
		if got := exact.Own.Template(text); got != text {
			t.Errorf("%s becomes %s", text, got)
		}
	}
}

func TestTimestampKeepsFractions(t *testing.T) {
	if got := run(exact.Own.Mapping(`1700000000.123.timestamp().ts_unix_milli()`), sample); got != "1700000000123" {
		t.Errorf("got %s", got)
	}
}

// BenchmarkPrices runs one mapping with the exact operators, and with those of Benthos.
func BenchmarkPrices(b *testing.B) {
	const mapping = "root = this.map_each(r -> (r.price * r.quantity * 119).round() / 100)"
	var rows []any
	for i := range 1000 {
		rows = append(rows, map[string]any{"price": json.Number(fmt.Sprint(float64(7*i+100) / 100)), "quantity": json.Number(fmt.Sprint(i%9 + 1))})
	}
	run := func(name string, parse func(string) (*bloblang.Executor, error)) {
		b.Run(name, func(b *testing.B) {
			parsed, err := parse(mapping)
			for err == nil && b.Loop() {
				_, err = parsed.Query(rows)
			}
			if err != nil {
				b.Fatal(err)
			}
		})
	}
	run("exact", exact.Parse)
	run("benthos", builtins.Unreplaced().Parse)
}
