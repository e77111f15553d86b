package csv

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

func TestReadersOfBenthosAgree(t *testing.T) {
	for content, want := range map[string]string{
		"n,n,n_2\na,b,c\n":                `{"n":"a","n_2":"c","n_3":"b"}`,
		"a,b\r\n\"x\r\ny\", z \r\n":       `{"a":"x\r\ny","b":" z "}`,
		"\xef\xbb\xbf\"a\",b\n\n,\n":      `{"a":"","b":""}`,
		"a,b\r5\" nail,00123456789012345": `{"a":"5\" nail","b":"00123456789012345"}`,
		"a,b\n1\n":                        "error: line 2 has the wrong number of fields",
		"a,b\n1,2,3\n":                    "error: line 2 has the wrong number of fields",
		"a,b\n1,\"2\n3,4\n":               "error: line 2 has a quote that is never closed",
		"a,b\nM\xfcller,1\n":              "error: windows-1252",
	} {
		expect(t, "parse_csv "+content, query("content().parse_csv().index(0)", content), want)
		expect(t, "unarchive "+content, unarchive(t, "csv", content), want)
		expect(t, "scanner "+content, outcome(scan(t, "", content)), want)
	}
}

func TestOptionsOfBenthos(t *testing.T) {
	expect(t, "no header", query(`"1;2".parse_csv(false, ";")`, ""), `[["1","2"]]`)
	expect(t, "only a header", query(`"a,b".parse_csv()`, ""), `[]`)
	expect(t, "nothing", query(`"".parse_csv()`, ""), "error: zero records")
	expect(t, "lazy", query(`content().parse_csv(lazy_quotes: true)`, "a\n\"5\" nail\""), `[{"a":"5\" nail"}]`)
	expect(t, "lazy, unclosed", query(`content().parse_csv(lazy_quotes: true)`, "a\n\"x\ny\n"), "error: never closed")
	expect(t, "a long delimiter", query(`"".parse_csv(delimiter: ";;")`, ""), "error: one character")
	expect(t, "unarchive", unarchive(t, "csv:\t", "a\tb\n1\t2\n3\t4"), `{"a":"1","b":"2"}`+"\n"+`{"a":"3","b":"4"}`)
	expect(t, "unarchive, nothing", unarchive(t, "csv", ""), "")
	expect(t, "unarchive, no delimiter", unarchive(t, "csv:", ""), "error: one character")
	expect(t, "scanner", outcome(scan(t, "custom_delimiter: §, parse_header_row: false", "1§°\n")), `["1","°"]`)
	expect(t, "scanner, nothing", outcome(scan(t, "", "")), "")
	expect(t, "scanner, UTF-16", outcome(scan(t, "continue_on_error: true", "a\x00\n\x001\x00")), "error: UTF-16")
}

func TestScannerFailsABadRow(t *testing.T) {
	const content = "a\n1\n2,x\n3\n"
	parts, err := scan(t, "", content)
	expect(t, "why it ends", outcome(nil, err), "error: the following rows are not read")
	expect(t, "until the bad row", outcome(parts, nil), "{\"a\":\"1\"}\n2,x")
	parts, err = scan(t, "continue_on_error: true", content)
	expect(t, "all rows", outcome(parts, err), "{\"a\":\"1\"}\n2,x\n{\"a\":\"3\"}")
	for i, part := range parts {
		if row, _ := part.MetaGetMut("csv_row"); row != i || message.IsUnreadable(part) != (i == 1) {
			t.Errorf("part %d: row %v, error %v", i, row, part.GetError())
		}
	}
}

func TestInput(t *testing.T) {
	dir := t.TempDir()
	for name, content := range map[string]string{"1.csv": "a,a\n1,2\n3\n4,5,6\n7,\"8\"x\n9,10", "2.csv": "", "3.csv": "\"a\"x\n1\n", "4.csv": "b\n1"} {
		must(0, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	options := "{paths: ['" + filepath.Join(dir, "*.csv") + "'], batch_count: 2, delete_on_finish: true, auto_replay_nacks: false}"
	in := must(newInput(must(inputSpec().ParseYAML(options, nil)), service.MockResources()))
	var got []string
	var acks []service.AckFunc
	for in.Connect(t.Context()) == nil {
		batch, ack, err := in.ReadBatch(t.Context())
		if err != nil {
			continue
		}
		acks = append(acks, ack)
		for _, part := range batch {
			path, _ := part.MetaGet("path")
			header, _ := part.MetaGet("header")
			if message.IsUnreadable(part) {
				header = "failed"
			}
			got = append(got, filepath.Base(path)+" "+header+" "+string(must(part.AsBytes())))
		}
	}
	expect(t, "rows", strings.Join(got, "\n"), `1.csv ["a","a_2"] {"a":"1","a_2":"2"}
1.csv ["a","a_2"] {"a":"3"}
1.csv failed 4,5,6
1.csv failed 7,"8"x
1.csv ["a","a_2"] {"a":"9","a_2":"10"}
3.csv failed "a"x
4.csv ["b"] {"b":"1"}`)
	files := func() string {
		return strings.ReplaceAll(strings.Join(must(filepath.Glob(filepath.Join(dir, "*"))), " "), dir+string(filepath.Separator), "")
	}
	expect(t, "files before the acknowledgements", files(), "1.csv 3.csv 4.csv")
	for i, ack := range acks {
		var failure error
		if i == len(acks)-1 {
			failure = errors.New("not delivered")
		}
		must(0, ack(t.Context(), failure))
	}
	expect(t, "files that were not read or not delivered", files(), "3.csv 4.csv")
}
