package xpath

import (
	"fmt"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/dom"
)

func evaluate(doc *dom.Document, source string, namespaces map[string]string) (any, error) {
	x, err := Compile(source, namespaces)
	if err != nil {
		return nil, err
	}
	return x.Evaluate(doc)
}

// show returns the result of an expression as text, with commas between nodes.
func show(doc *dom.Document, source string, namespaces map[string]string) string {
	result, err := evaluate(doc, source, namespaces)
	if err != nil {
		return "error: " + err.Error()
	}
	nodes, is := result.([]Node)
	if !is {
		return describe(doc, result)
	}
	var values []string
	for _, n := range nodes {
		values = append(values, n.Value(doc))
	}
	return strings.Join(values, ",")
}

func mustParse(t testing.TB, text string) *dom.Document {
	t.Helper()
	doc, err := dom.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return doc
}

const sample = `<!DOCTYPE r [<!ATTLIST i id ID #IMPLIED>]><r xmlns:o="urn:o" xml:lang="en-GB"><p> 5 </p><p>
7
</p><o:a k="1"><div>8</div></o:a><name>Bolt <![CDATA[& Nut]]></name><i id="x">A-1</i><i id="y">B-22</i><d xmlns="urn:d"><e>9</e></d></r>`

func TestExpressions(t *testing.T) {
	doc := mustParse(t, sample)
	for source, want := range map[string]string{
		"sum(//p)":                      "12",
		"sum(//p | //name)":             "NaN",
		"count(//o:*)":                  "1",
		"//name/text()":                 "Bolt & Nut",
		"//i[2] | //div | //i":          "8,A-1,B-22",
		"translate('abca', 'aba', 'x')": "xcx",
		"//div div//div":                "1",
		"count(/*/*)*2":                 "14",
		"id('y x z')":                   "A-1,B-22",
		"/r/@xml:lang":                  "en-GB",
		"count(/r/@*)":                  "1",
		"count(/)":                      "1",
		"//e/ancestor::*[1]":            "9",
		"//e/namespace::*":              dom.XMLNamespace + ",urn:o,urn:d",
		"name(//e/namespace::o/..)":     "e",
		"name(/r/namespace::*[2])":      "o",
		"count(//@k/namespace::*)":      "0",
		"//p[0] | //p[1.5] | //p[3]":    "",
		"1 div round(-0.2)":             "-Infinity",

		// libxml2 departs from the standard in these.
		"string(0.1 + 0.2)":    "0.30000000000000004",
		"string(12345678901)":  "12345678901",
		"number('-')":          "NaN",
		"number('1e')":         "NaN",
		"//@k/following::*[1]": "8",

		// Extensions.
		"lower-case(//name)":                     "bolt & nut",
		"fn:lower-case('Ä')":                     "ä",
		"upper-case('Größe')":                    "GRÖSSE",
		"lower-case('ΟΔΟΣ')":                     "οδος",
		"upper-case(//name)":                     "BOLT & NUT",
		"//i[ends-with(., '22')]/@id":            "y",
		`//i[matches(., '^[A-Z]-\d$')]`:          "A-1",
		"matches(//name, 'BOLT', 'i')":           "true",
		"matches('9', //e)":                      "true",
		`replace(//i[2], '(\w)-(\d+)', '$2x$1')`: "22xB",
		`replace('5', '5', '\$5')`:               "$5",
		"string-join(//i/@id, '+')":              "x+y",
		"reverse(//i)":                           "B-22,A-1",
		"reverse(//i)/@id":                       "y,x",
		"//*/@xmlns":                             "urn:d",
		"string(reverse(//i))":                   "B-22",
		"/r/(name, i)":                           "Bolt & Nut,A-1,B-22",
		"//i/.[@id = 'y']":                       "B-22",
		"sum('3')":                               "3",
		"number('1e3')":                          "1000",
		"/r/d/e":                                 "9",
		"/r/a":                                   "",
	} {
		if got := show(doc, source, map[string]string{"o": "urn:o"}); got != want {
			t.Errorf("%s: %q, want %q", source, got, want)
		}
	}
}

func TestDefaultNamespace(t *testing.T) {
	doc := mustParse(t, `<r xmlns:x="urn:d"><a k="v">1</a><a xmlns="urn:d" k="w">2</a><x:a>3</x:a></r>`)
	for want, namespaces := range map[string]map[string]string{"1,2": nil, "1": {"": ""}, "2,3": {"": "urn:d"}} {
		if got := show(doc, "//a[@k or not(@*)]", namespaces); got != want {
			t.Errorf("%v: %q, want %q", namespaces, got, want)
		}
	}
}

func TestErrors(t *testing.T) {
	doc := mustParse(t, sample)
	for source, want := range map[string]string{
		"":                          "the expression ends",
		"/a[":                       "the expression ends (at character 4)",
		"/a/":                       "the expression ends",
		"/a b":                      `expected an operator, found "b"`,
		"/x:a":                      "prefix x is not defined",
		"'a":                        "not closed",
		"up::a":                     "unknown axis",
		"$v":                        "variables",
		"size(/a)":                  "unknown function size()",
		"/a/string()":               "cannot be a step",
		"count(1)":                  "must select nodes",
		"substring('a')":            "does not take 1 arguments",
		"1 | /a":                    "only to nodes",
		"'a'[1]":                    "only to nodes",
		"'a'/b":                     "only to nodes",
		"matches('a', '(')":         "missing closing )",
		"matches('a', 'a', 'x')":    "flags",
		"matches('a', string('('))": "missing closing )",
		strings.Repeat("(", 1000):   "nested",
		strings.Repeat("1+", 1e5):   "longer than",
		strings.Repeat("replace(", 5) + "/r" + strings.Repeat(", '.', /r)", 5): "a string would be longer",
	} {
		if got := show(doc, source, nil); !strings.HasPrefix(got, "error: ") || !strings.Contains(got, want) {
			t.Errorf("%.50s: %.300s, want an error with %q", source, got, want)
		}
	}
}

// Usual expressions take a number of steps that is linear in the size of the document, and others are stopped.
func TestWork(t *testing.T) {
	const items = 3000
	var text strings.Builder
	for i := range items {
		fmt.Fprintf(&text, `<item id="%d"><qty>%[1]d</qty></item>`, i)
	}
	doc := mustParse(t, "<r><limit>5</limit>"+text.String()+"</r>")
	for source, linear := range map[string]bool{
		"//item[position() = last()]":              true,
		"//item[qty > //limit]":                    true,
		"//item/following-sibling::item":           true,
		"//item/following::qty":                    true,
		"//item/preceding-sibling::item[@id][1]":   true,
		"//item[following-sibling::item]":          true,
		"//item[../limit]":                         true,
		"//qty/ancestor::*":                        true,
		"//qty != //item/@id and //qty = //@id":    true,
		"//item[@id = preceding-sibling::*/qty]":   false,
		"//*[count(following::*[following::*])=0]": false,
	} {
		x, err := Compile(source, nil)
		if err != nil {
			t.Fatal(err)
		}
		x.maxSteps = 50 * items
		if _, err := x.Evaluate(doc); (err == nil) != linear {
			t.Errorf("%s: %v", source, err)
		}
	}
}

func TestAttributesOfAncestorsCountAsSteps(t *testing.T) {
	const count = 300
	var attributes strings.Builder
	for i := range count {
		fmt.Fprintf(&attributes, " xmlns:p%d='u'", i)
	}
	doc := mustParse(t, "<r"+attributes.String()+">"+strings.Repeat("<i/>", count)+"</r>")
	for _, source := range []string{"//i[lang('de')]", "//i/namespace::*[2]"} {
		x, err := Compile(source, nil)
		if err != nil {
			t.Fatal(err)
		}
		x.maxSteps = 50 * count
		if _, err := x.Evaluate(doc); err == nil {
			t.Errorf("%s: quadratic work is not counted", source)
		}
	}
}

func FuzzEvaluate(f *testing.F) {
	for _, source := range []string{"//i[@id = 'x']/preceding::*[1]", "sum(//p) div 2", "//namespace::*/following::o:a", "replace(/r, '(a)', '$1')", "/r/(i, p)[last()]"} {
		f.Add(source)
	}
	doc := mustParse(f, sample)
	f.Fuzz(func(t *testing.T, source string) {
		x, err := Compile(source, map[string]string{"o": "urn:o"})
		if err != nil {
			return
		}
		x.maxSteps = 100_000
		if result, err := x.Evaluate(doc); err == nil {
			if _, nodes := result.([]Node); nodes != x.SelectsNodes() {
				t.Errorf("the result has the type %T", result)
			}
		}
	})
}
