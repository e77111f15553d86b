package csv

import (
	"fmt"
	"strings"
	"testing"
)

func TestFormatService(t *testing.T) {
	for name, c := range map[string]struct {
		options string
		parts   []string
		want    string
	}{
		"an array":         {"", []string{`[{"b":1.50,"a":"x"},{"c":true,"a":null}]`}, "a,b,c\nx,1.50,\n,,true\n"},
		"a batch":          {"columns: [b, a]", []string{`{"a":1,"b":2}`, `[{"a":3},{"b":4}]`, `[]`}, "b,a\n2,1\n,3\n4,\n"},
		"arrays":           {"columns: [a, b]", []string{`[1,2]`, `[[3,4]]`}, "a,b\n1,2\n3,4\n"},
		"no rows":          {"columns: [a, b]", []string{`[]`}, "a,b\n"},
		"no header":        {"header: false, separator: tab, line-ending: crlf", []string{`{"a":1,"b":"x,y"}`}, "1\tx,y\r\n"},
		"quotes":           {"", []string{`["a,b","5\"","x\r\ny"," z"]`}, "\"a,b\",\"5\"\"\",\"x\r\ny\",\" z\"\n"},
		"all quoted":       {"quote-all: true", []string{`{"a":1,"b":null}`}, "\"a\",\"b\"\n\"1\",\"\"\n"},
		"an empty value":   {"", []string{`{"a":""}`}, "a\n\"\"\n"},
		"long numbers":     {"", []string{`[12345678901234567890123,0.10000000000000000001]`}, "12345678901234567890123,0.10000000000000000001\n"},
		"decimal commas":   {"decimal: ','", []string{`[1.5,"1.5"]`}, "\"1,5\",1.5\n"},
		"formulas":         {"", []string{`["=1+1"]`}, "=1+1\n"},
		"formulas escaped": {"escape-formulas: true", []string{`{"=a":" @x","b":-5,"c":"-5.5","d":"-1+1","e":""}`}, "'=a,b,c,d,e\n' @x,-5,-5.5,'-1+1,\n"},
		"another key":      {"columns: [a]", []string{`{"a":1}`, `{"b":2}`}, `error: row 2, key "b"`},
		"keys ignored":     {"columns: [a], ignore-other-keys: true", []string{`{"a":1,"b":{}}`}, "a\n1\n"},
		"a nested value":   {"", []string{`{"a":[1]}`}, "error: row 1, column a: a cell cannot hold"},
		"a short array":    {"", []string{`[[1,2],[3]]`}, "error: row 2 has 1 values"},
		"mixed rows":       {"", []string{`{"a":1}`, `[1]`}, "error: all objects or all arrays"},
		"not a row":        {"", []string{`[{"a":1},null]`}, "error: row 2 is neither"},
		"no keys":          {"", []string{`{}`}, "error: set columns"},
		"not JSON":         {"", []string{`{"a":1}`, "{\"a\":\"M\xfcller\"}"}, "error: part 2 is not JSON"},
		"a column twice":   {"columns: [a, a]", nil, "error: only once"},
		"a wrong ending":   {"line-ending: cr", nil, "error: lf or crlf"},
		"nothing to leave": {"ignore-other-keys: true", nil, "error: requires columns"},
	} {
		expect(t, name, format(t, c.options, c.parts...), c.want)
	}
}

func TestFormatMethod(t *testing.T) {
	for expression, want := range map[string]string{
		`this.format_csv(["b", "a"], ";")`:                                                                     "b;a\n12345678901234567890.10;x\n",
		`this.index(0).format_csv(header: false, line_ending: "crlf")`:                                         "x,12345678901234567890.10\r\n",
		`[1000000.0 * 100, 0.1, 7, "2024-03-01T10:00:00Z".ts_parse("2006-01-02T15:04:05Z07:00")].format_csv()`: "100000000,0.1,7,2024-03-01T10:00:00Z\n",
		`this.format_csv(["a"])`:                                                                               "error: ignore_other_keys: true",
		`["NaN".number()].format_csv()`:                                                                        "error: NaN",
		`["ff".decode("hex")].format_csv()`:                                                                    "error: not UTF-8",
		`this.format_csv(columns: "a")`:                                                                        "error: array of names",
		`this.format_csv(separator: "\"")`:                                                                     "error: one character",
		`this.format_csv().parse_csv().index(0)`:                                                               `{"a":"x","b":"12345678901234567890.10"}`,
	} {
		expect(t, expression, query(expression, `[{"a":"x","b":12345678901234567890.10}]`), want)
	}
}

func TestSparseRowsAreRefusedEarly(t *testing.T) {
	var rows []string
	for i := range 12_000 {
		rows = append(rows, fmt.Sprintf(`{"%d":1}`, i))
	}
	expect(t, "a key for each row", format(t, "", "["+strings.Join(rows, ",")+"]"), "error: memory.max.result.size")
}
