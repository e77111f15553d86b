package plainxml_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/dom"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/plainxml"
)

// check runs a conversion on each key. A wanted result that begins with ! is a piece of an error.
func check(t *testing.T, convert func([]byte, string) ([]byte, error), cases map[string]string) {
	t.Helper()
	for input, want := range cases {
		got, err := convert([]byte(input), "j")
		if reason, fails := strings.CutPrefix(want, "!"); fails && (err == nil || !strings.Contains(err.Error(), reason)) ||
			!fails && (err != nil || string(got) != want) {
			t.Errorf("%.100s: got %s, %v; want %s", input, got, err, want)
		}
	}
}

func TestFromJSON(t *testing.T) {
	check(t, plainxml.FromJSON, map[string]string{
		`{"id":1,"name":"","price":1.50,"tags":[]}`: `<j><price>1.50</price><name/><id>1</id></j>`,
		`[null,{},[1,[2]]]`:                         `<j><array-item>null</array-item><array-item></array-item><array-item><array>1</array><array>2</array></array-item></j>`,
		`{"content":["<'\n",{"a":"€"}]}`:            "<j>&lt;&apos;&#xa;\n{&quot;a&quot;:&quot;\\u20ac&quot;}</j>",
		`{"a b":1}`:                                 "!not a valid name",
		`{"a":"\u0001"}`:                            "!U+0001",
		`7`:                                         "!neither",
	})
}

func TestToJSON(t *testing.T) {
	check(t, plainxml.ToJSON, map[string]string{
		`<?xml version="1.0" encoding="latin1"?><j a="1"> <a>TRUE</a><a/><b c="x">null</b></j>`: `{"a":[1,true,""],"b":{"c":"x","content":null}}`,
		`<j><a>007</a><a>01.5</a><a> 1.50 </a><a><![CDATA[ 1]]></a></j>`:                        `{"a":["007","01.5",1.50," 1"]}`,
		"<j><a>x\r\n&#x41;&amp;<!-- -->y</a></j>":                                               `{"a":[["x\r\nA&","y"]]}`,
		`<j><a content="x"/><b content="x"></b></j>`:                                            `{"a":{"content":"x"},"b":"x"}`,
		`<j>text</j>`:               "!one element <j>",
		`<j><a></j>`:                "!unexpected </j>",
		`<j><a>&nbsp;</a></j>`:      "!cannot read the XML",
		strings.Repeat("<j>", 1000): "!nested",
	})
}

func FuzzConversions(f *testing.F) {
	f.Add(`{"a":[1,["<"]],"content":"x"}`)
	f.Add(`<j a="1">x<b><![CDATA[y]]>&#65;</b></j>`)
	f.Fuzz(func(t *testing.T, text string) {
		if result, err := plainxml.FromJSON([]byte(text), "j"); err == nil && strings.Count(text, "{")+strings.Count(text, "[") < 100 {
			if _, err := dom.Parse(string(result)); err != nil {
				t.Errorf("%s: %v", result, err)
			}
		}
		if result, err := plainxml.ToJSON([]byte(text), "j"); err == nil && !json.Valid(result) {
			t.Errorf("not JSON: %s", result)
		}
	})
}
