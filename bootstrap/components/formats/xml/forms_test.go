package xml

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos/native"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/dom"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/internal/xmltest"
)

func TestOrderedFormRoundTrip(t *testing.T) {
	xmltest.Require(t, "xmllint")
	methods, err := bloblang.Parse(`root = this.parse_xml(form: "ordered", cast: true).format_xml()`)
	if err != nil {
		t.Fatal(err)
	}
	for seed := range xmltest.Cases(40) {
		source := xmltest.NewGenerator(seed).Document()
		mapped, err := methods.Query(source)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		want := xmltest.Canonical(t, source)
		for _, back := range []string{run(t, "xml: {operator: from_json}", run(t, "xml: {form: ordered}", source)[0])[0], fmt.Sprint(mapped)} {
			if got := xmltest.Canonical(t, back); got != want {
				t.Errorf("seed %d:\n got %q\nwant %q", seed, got, want)
			}
		}
	}
}

// The reference is the copy that libxslt makes of each element.
func TestPartsEqualTheirSource(t *testing.T) {
	xmltest.Require(t, "xmllint", "xsltproc")
	copies := xmltest.WriteFile(t, t.TempDir(), "copies.xsl",
		`<all xsl:version="1.0" xmlns:xsl="http://www.w3.org/1999/XSL/Transform"><xsl:copy-of select="//*"/></all>`)
	total := 0
	for seed := range xmltest.Cases(40) {
		source := xmltest.NewGenerator(seed).Document()
		source = strings.ReplaceAll(source, "xml:id", "id") // the copies would repeat them
		parts := run(t, "xml: {operator: split, path: '//*'}", source)
		total += len(parts)
		got := xmltest.Canonical(t, "<all>"+strings.ReplaceAll(strings.Join(parts, ""), dom.Declaration, "")+"</all>")
		if want := xmltest.Canonical(t, xmltest.Run(t, source, "xsltproc", copies, "-")); got != want {
			t.Errorf("seed %d:\n got %q\nwant %q", seed, got, want)
		}
	}
	t.Logf("compared %d parts", total)
}

func TestSimpleFormRefusesWhatItWouldChange(t *testing.T) {
	for source, want := range map[string]struct{ simple, lossy string }{
		"<p>Pay <b>100</b> now</p>":              {"error: line 1: <p> mixes text and elements", `{"p":{"#text":"Pay  now","b":"100"}}`},
		"<p>Pay <b>100</b></p>":                  {"error: form: ordered", `{"p":{"#text":"Pay","b":"100"}}`},
		"<p>Pay <b>100</b>\n</p>":                {"error: form: ordered", `{"p":{"#text":"Pay","b":"100"}}`},
		"<p><b>100</b>EUR</p>":                   {"error: form: ordered", `{"p":{"#text":"EUR","b":"100"}}`},
		"<p xml:space='preserve'><b/> <i/></p>":  {"error: form: ordered", `{"p":{"-xml:space":"preserve","b":"","i":""}}`},
		"<r><k>1</k><v>a</v>\n<k/><k/><v/></r>":  {"error: line 2: <k> occurs again after <v>", `{"r":{"k":["1","",""],"v":["a",""]}}`},
		"<r><k>1</k><v>a</v><k>2</k><v/></r>":    {`{"r":{"k":["1","2"],"v":["a",""]}}`, ""},
		"<r>\n note\n <b/>\n <c><b/> </c>\n</r>": {`{"r":{"#text":"note","b":"","c":{"b":""}}}`, ""},
		"<r><a><b/><c/></a><a><c/><b/></a></r>":  {`{"r":{"a":[{"b":"","c":""},{"b":"","c":""}]}}`, ""},
		"<r><!--x--><a> 1<?p?>2\u00a0</a></r>":   {"{\"r\":{\"a\":\" 12\u00a0\"}}", ""},
	} {
		if want.lossy == "" {
			want.lossy = want.simple
		}
		expect(t, source, run(t, "xml: {}", source), want.simple)
		expect(t, source, run(t, "xml: {form: lossy}", source), want.lossy)
	}
}

func TestSimpleFormKeepsTheOrderOfNames(t *testing.T) {
	const source = `<s:Envelope xmlns:s="urn:s"><s:Header><t>1</t></s:Header><s:Body><z>1</z><z>2</z><a/></s:Body></s:Envelope>`
	parts, err := mustBuild(t, "", "xml: {}")(t.Context(), service.NewMessage([]byte(source)))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := parts[0].AsStructured(); err != nil { // as a check between the two steps does
		t.Fatal(err)
	}
	if parts, err = mustBuild(t, "", "xml: {operator: from_json}")(t.Context(), parts[0]); err != nil {
		t.Fatal(err)
	}
	if got, _ := parts[0].AsBytes(); string(got) != dom.Declaration+source {
		t.Errorf("%s", got)
	}
}

// Bytes in the result of a mapping are text in the document, even after the message was serialised, which encodes them in Base64.
func TestFromJSONAfterAMapping(t *testing.T) {
	m := service.NewMessage(nil)
	m.SetStructured(map[string]any{"a": map[string]any{"c": []byte("text"), "b": 1e21}})
	if _, err := m.AsBytes(); err != nil {
		t.Fatal(err)
	}
	parts, err := mustBuild(t, "", "xml: {operator: from_json}")(t.Context(), m)
	if err != nil {
		t.Fatal(err)
	}
	if got, _ := parts[0].AsBytes(); string(got) != dom.Declaration+"<a><b>1000000000000000000000</b><c>text</c></a>" {
		t.Errorf("%s", got)
	}
}

func TestCastKeepsValues(t *testing.T) {
	for want, texts := range map[string][]string{
		"%s": {"0", "-7", "1.50", "0.0", "100.0", "0.1", "true", "9223372036854775807", "123456789012.345"},
		"%q": {"007", "1e5", "12E3", "+1", "-0", "1.", ".5", "1,5", "null", "True", "NaN", "9223372036854775808", "0.12345678901234567890", "9007199254740993.0"},
	} {
		for _, text := range texts {
			if got := run(t, "xml: {cast: true}", "<a>"+text+"</a>")[0]; got != `{"a":`+fmt.Sprintf(want, text)+"}" {
				t.Errorf("%s: %s", text, got)
			}
		}
	}
}

func TestFromJSON(t *testing.T) {
	for value, want := range map[string]string{
		`{"a":{"z":1,"b":12345678901234567890.10,"z":2}}`:                      "<a>\n <z>1</z>\n <b>12345678901234567890.10</b>\n <z>2</z>\n</a>",
		"\ufeff" + `{"a":{"#cdata":"1\r2"}}`:                                   "<a><![CDATA[1]]>&#xD;<![CDATA[2]]></a>",
		`{"a":{"#children":[{"#text":"Pay "},{"b":{"c":1}}]}}`:                 "<a>Pay <b><c>1</c></b></a>",
		`{"a":{"-xml:space":"preserve","b":1}}`:                                `<a xml:space="preserve"><b>1</b></a>`,
		` { "a" : {"b": [true, null, -1.5E+3, "\/\ud83d\ude00\u00fc\"\\"]} } `: "<a>\n <b>true</b>\n <b/>\n <b>-1.5E+3</b>\n <b>/😀ü&#34;\\</b>\n</a>",
		`false`:                       "error: must be an object",
		`{"a":{"b":[]}}`:              "<a></a>",
		`{"a":"\u0001"}`:              `error: element a: XML cannot hold the character "\x01"`,
		`{"a":{"-x":"\uffff"}}`:       "error: attribute x: XML cannot hold",
		`{"a":{"#cdata":"\u0000"}}`:   "error: XML cannot hold",
		`{"a":"\ud83d"}`:              "error: surrogate",
		"{\"a\":\"\xfc\"}":            "error: UTF-8",
		`{"a":{"µ":1}}`:               "error: cannot be the name",
		`{"a":{"1st":1}}`:             "error: cannot be the name",
		`{"a":{"-x":1,"-x":2}}`:       "error: occurs twice",
		`{"a":{"b":[[1]]}}`:           "error: must be a string",
		`{"a":{"#comment":"a--b"}}`:   "error: a comment cannot",
		`{"a":{"#pi":"p ?>"}}`:        "error: a processing instruction",
		`{"#before":[{"b":1}],"a":1}`: "error: can hold only",
		`{"a":1} {"a":2}`:             "error: not JSON",
		strings.Repeat(`{"a":`, 2000) + "1" + strings.Repeat("}", 2000): "error: nested",
	} {
		if !strings.HasPrefix(want, "error: ") {
			want = dom.Declaration + want
		}
		expect(t, fmt.Sprintf("%.60s", value), run(t, "xml: {operator: from_json, indent: ' '}", value), want)
	}
}

func TestSplitWithoutAMatch(t *testing.T) {
	const source = `<o:orders xmlns:o="urn:orders"><o:order id="4711"/></o:orders>`
	expect(t, "by default", run(t, "xml: {operator: split, path: /orders/order}", source), `error: <o:orders> is in the namespace "urn:orders"`)
	expect(t, "filter", run(t, "xml: {operator: split, path: /orders/order, if-none: filter}", source))
	expect(t, "undeclared", run(t, "xml: {operator: split, path: //a, if-none: filter}", "<o:a/>"), "error: prefix of <o:a> is not declared")
	expect(t, "a sequence", run(t, "xml: {operator: split, path: /a}", "<a>1</a>\n"+dom.Declaration+"<a/>"), dom.Declaration+"<a>1</a>", dom.Declaration+"<a/>")
}

func limit(t *testing.T, limits budget.Limits) {
	t.Helper()
	before := budget.CurrentLimits()
	t.Cleanup(func() { budget.SetLimits(before) })
	budget.SetLimits(limits)
}

func TestResultsAreLimited(t *testing.T) {
	limit(t, budget.Limits{Size: 10_000, Parts: 200})
	nested := strings.Repeat("<a>", 100) + strings.Repeat("x", 1000) + strings.Repeat("</a>", 100)
	expect(t, "nested parts", run(t, "xml: {operator: split, path: //a}", nested), "error: larger than 10000 bytes")
	expect(t, "many parts", run(t, "xml: {operator: split, path: //a}", strings.Repeat("<a/>", 201)), "error: more than 200 parts")
	expect(t, "a long name", run(t, "xml: {operator: from_json}", `{"a":{"`+strings.Repeat("b", 1000)+`":[1,2,3,4,5,6]}}`), "error: larger than")
	all, err := bloblang.Parse(`root = this.xpath_all("//a")`)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := all.Query(nested); err == nil || !strings.Contains(err.Error(), "larger than") {
		t.Errorf("xpath_all: %v", err)
	}
}

func TestSharedByWorkers(t *testing.T) {
	mapping, err := bloblang.Parse(`root = [this.xpath("//item/qty > 100"), this.xpath_all("//qty[matches(., '^5') and . = //qty]").length(),
		this.parse_xml().format_xml().xpath("sum(//qty)")].format_json(no_indent: true).string()`)
	if err != nil {
		t.Fatal(err)
	}
	split, toJSON, fromJSON := mustBuild(t, "", "xml: {operator: split, path: '//item[last()]'}"), mustBuild(t, "", "xml: {}"), mustBuild(t, "", "xml: {operator: from_json}")
	var workers sync.WaitGroup
	for worker := range 8 {
		workers.Go(func() {
			qty, want := 1, "[false,0,21]"
			if worker%2 == 0 {
				qty, want = 500, "[true,1,520]"
			}
			last := fmt.Sprintf("<item><qty>%d</qty></item>", qty)
			source := "<order>" + strings.Repeat("<item><qty>1</qty></item>", 20) + last + "</order>"
			for range 50 {
				if got, err := mapping.Query(source); got != want {
					t.Errorf("%v, %v; want %s", got, err, want)
				}
				content := source
				for _, p := range []native.Each{split, toJSON, fromJSON} {
					results, err := apply(t.Context(), p, content)
					if err != nil {
						t.Error(err)
						return
					}
					content = results[0]
				}
				if content != dom.Declaration+last {
					t.Error(content)
				}
			}
		})
	}
	workers.Wait()
}

// All that a step allocates, garbage included, stays below 15 times the message.
func TestMemoryIsLinear(t *testing.T) {
	const order = "  <order id=\"4711\">\n    <sku>A-1</sku>\n    <qty>2</qty>\n    <price unit=\"EUR\">1.50</price>\n  </order>\n"
	for _, count := range []int{xmltest.Cases(3000), xmltest.Cases(30_000)} {
		content := []byte("<orders xmlns='urn:orders'>\n" + strings.Repeat(order, count) + "</orders>")
		for _, config := range []string{"xml: {}", "xml: {operator: split, path: //order}"} {
			p := mustBuild(t, "", config)
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			if _, err := p(t.Context(), service.NewMessage(content)); err != nil {
				t.Fatal(err)
			}
			runtime.ReadMemStats(&after)
			factor := float64(after.TotalAlloc-before.TotalAlloc) / float64(len(content))
			if t.Logf("%s allocates %.1f times %d bytes", config, factor, len(content)); factor > 15 {
				t.Error("that is too much")
			}
		}
	}
}

// Whatever from_json writes is well-formed, and its ordered form converts back to the same ordered form.
func FuzzFromJSON(f *testing.F) {
	f.Add(`{"a":{"-x":"1","#children":[{"#text":"t"},{"#comment":"c"},{"#pi":"p d"},{"b":[1,{"#cdata":"]]>"}]}]},"#after":[{"#pi":"e"}]}`)
	toJSON, fromJSON := mustBuild(f, "", "xml: {form: ordered}"), mustBuild(f, "", "xml: {operator: from_json}")
	f.Fuzz(func(t *testing.T, value string) {
		results, err := apply(t.Context(), fromJSON, value)
		if err != nil {
			return
		}
		for _, p := range []native.Each{toJSON, fromJSON, toJSON} {
			next, err := apply(t.Context(), p, results[len(results)-1])
			if err != nil {
				t.Fatalf("%q: %v", results, err)
			}
			results = append(results, next...)
		}
		if results[1] != results[3] {
			t.Errorf("%q", results)
		}
	})
}
