package components_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The CSV components take the place of Benthos's wherever an adapter file names them.
func TestCSVInWorkflows(t *testing.T) {
	const (
		whole   = "consumer: {file: {paths: ['FILE'], scanner: {to_the_end: {}}}}"
		twice   = "\xef\xbb\xbfa,a\r\n\"x\r\ny\",5\" nail\r\n"
		renamed = `{"a":"x\r\ny","a_2":"5\" nail"}`
	)
	for name, test := range map[string]struct {
		consumer, services, content string
		want                        []string
		failure, log                string
	}{
		"service and back": {
			consumer: whole, content: "name;price\nBolt;1,50\nNut;2\nTotal;3,50\n", want: []string{"price,name", "1.50,Bolt", "2,Nut"},
			services: "{csv: {footer: 1, numbers: [price], decimal: ','}}, {unarchive: {format: json_array}}, {format_csv: {columns: [price, name]}}",
			log:      "left out line 4 (footer)",
		},
		"ambiguous file": {consumer: whole, services: "{csv: {}}", content: "n,p\na,1\nb,2\nTotal Fitness,3\n", failure: "footer: 1"},
		"row without a column": {
			consumer: whole, services: "{unarchive: {format: lines}}, {format_csv: {columns: [a]}}", content: "{\"a\":1}\n{\"b\":2}", failure: `key "b"`,
		},
		"parse_csv": {consumer: whole, services: "{mapping: root = content().parse_csv().index(0)}", content: twice, want: []string{renamed}},
		"scanner":   {consumer: "consumer: {file: {paths: ['FILE'], scanner: {csv: {}}}}", content: twice, want: []string{renamed}},
		"unarchive": {consumer: whole, services: "{unarchive: {format: csv}}", content: twice, want: []string{renamed}},
		"codec":     {consumer: "consumer: {file: {paths: ['FILE'], codec: csv}}", content: twice, want: []string{renamed}},
		"line breaks of a codec": {
			consumer: "consumer: {file: {paths: ['FILE'], codec: csv, scanner: {csv: {line_breaks: lf}}}}", content: "a\n\"x\r\ny\"\n", want: []string{`{"a":"x\ny"}`},
		},
		"bad row of the input": {
			consumer: "consumer: {csv: {paths: ['FILE']}}", content: "a\n1,2\n3\n", want: []string{`{"a":"3"}`}, failure: "line 2 has the wrong number",
		},
		"bad row of the scanner": {
			consumer: "consumer: {file: {paths: ['FILE'], scanner: {csv: {}}}}", content: "a\n3\n1,2\n4\n", want: []string{`{"a":"3"}`},
			failure: "the following rows are not read",
		},
		"input": {consumer: "consumer: {csv: {paths: ['FILE']}}", content: twice, want: []string{renamed}},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "in.csv")
			must(t, os.WriteFile(file, []byte(test.content), 0o600))
			w := run(t, workflow(strings.ReplaceAll(test.consumer, "FILE", file), "services: ["+test.services+"]", "producer: {file: {path: DIR/out, codec: lines}}"))
			<-w.Done()
			if got := slices.DeleteFunc(w.lines(), func(line string) bool { return line == "" }); !slices.Equal(got, test.want) {
				t.Errorf("%q, want %q", got, test.want)
			}
			stored, err := w.store.List(t.Context())
			must(t, err)
			if len(stored) != min(len(test.failure), 1) || len(stored) == 1 && !strings.Contains(stored[0].Error, test.failure) {
				t.Errorf("failed: %+v, want %q", stored, test.failure)
			}
			if !strings.Contains(w.log.String(), test.log) {
				t.Errorf("the log lacks %q:\n%s", test.log, w.log.String())
			}
		})
	}
}
