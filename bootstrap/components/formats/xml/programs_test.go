package xml

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/components/benthos/native"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/internal/xmltest"
	"github.com/understudy-ha/understudy/plugins/component"
)

func schema(body string) string {
	return `<xs:schema xmlns:xs="http://www.w3.org/2001/XMLSchema">` + body + `</xs:schema>`
}

func stylesheet(body string) string {
	return `<xsl:stylesheet version="1.0" xmlns:xsl="http://www.w3.org/1999/XSL/Transform">` + body + `</xsl:stylesheet>`
}

// printing is a stylesheet with one template, whose output is text.
func printing(template string) string {
	return stylesheet(`<xsl:output method="text"/><xsl:param name="p"/><xsl:template match="/">` + template + `</xsl:template>`)
}

const orderSchema = `<xs:element name="order"><xs:complexType><xs:sequence>
<xs:element name="qty" type="xs:int" maxOccurs="unbounded"/></xs:sequence></xs:complexType></xs:element>`

// folder returns a directory with these files. Its name has a space, which must survive the conversion to a URI.
func folder(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "my config")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	for name, content := range files {
		xmltest.WriteFile(t, dir, name, content)
	}
	return dir
}

// outcome returns the contents that a service produces, or its error after "content: " or "external: ".
func outcome(ctx context.Context, p native.Each, content string) string {
	results, err := apply(ctx, p, content)
	switch {
	case component.IsContent(err):
		return "content: " + err.Error()
	case err != nil:
		return "external: " + err.Error()
	}
	return strings.Join(results, ",")
}

// expectOutcome compares a result exactly, and an error by its class and a part of its text.
func expectOutcome(t *testing.T, p native.Each, content, want string) {
	t.Helper()
	got := outcome(t.Context(), p, content)
	class, text, isError := strings.Cut(want, ": ")
	if got != want && (!isError || !strings.HasPrefix(got, class) || !strings.Contains(got, text) || len(got) > 3000) {
		t.Errorf("%.100q:\n got %.4000s\nwant %s", content, got, want)
	}
}

func TestXSD(t *testing.T) {
	xmltest.Require(t, "xmllint")
	dir := folder(t, map[string]string{
		"main.xsd": schema(`<xs:include schemaLocation="order.xsd"/>`), "order.xsd": schema(orderSchema),
		"lax.xsd": schema(`<xs:element name="other"/>`), "five.txt": "5", "broken.dtd": "<!",
	})
	p := mustBuild(t, dir, "xsd: {schema: main.xsd}")
	const latin1, withDTD = "<?xml version='1.0' encoding='ISO-8859-1'?><order><!--\xfc--><qty>1</qty></order>", `<!DOCTYPE order SYSTEM "broken.dtd"><order><qty>1</qty></order>`
	var workers sync.WaitGroup
	for content, want := range map[string]string{
		latin1:  latin1,
		withDTD: withDTD,
		"<?xml version='1.0'?>\r\n<!DOCTYPE order [\n]>\n<order>\n<qty>x</qty></order>":          "content: line 5: Element 'qty': 'x' is not a valid value",
		"<order>" + strings.Repeat("\n", 70_000) + "<qty>x</qty></order>":                        "content: line 70001: ",
		"<order>" + strings.Repeat("<qty>"+strings.Repeat("x", 1000)+"</qty>", 100) + "</order>": "content: and 95 more",
		"<order><qty>\nwarning: failed to load\n</qty></order>":                                  "content: does not match",
		"<order>\n<qty>": "content: line 2: the document ends",
		`<!DOCTYPE order [<!ENTITY n SYSTEM "five.txt">]><order><qty>&n;</qty></order>`:                          "content: &n; is not supported",
		`<other xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:noNamespaceSchemaLocation="lax.xsd"/>`: "content: No matching global declaration",
	} {
		workers.Go(func() { expectOutcome(t, p, content, want) })
	}
	workers.Wait()

	xmltest.WriteFile(t, dir, "order.xsd", "<half")
	expectOutcome(t, p, "<order/>", "external: order.xsd")
}

func TestXSLT(t *testing.T) {
	xmltest.Require(t, "xsltproc")
	dir := folder(t, map[string]string{
		"main.xsl": stylesheet(`<xsl:import href="order.xsl"/>`), "rates.xml": "<rate>2</rate>",
		"order.xsl": printing(`<xsl:if test="stop"><xsl:message terminate="yes">no customer</xsl:message></xsl:if>
			<xsl:if test="order"><xsl:value-of select="concat(order/@id, '|', order/@n * document('rates.xml'), '|', $p)"/></xsl:if>`),
	})
	p := mustBuild(t, dir, `xslt: {stylesheet: main.xsl, parameters: {p: '${! content().xpath("string(/*)") }'}}`)
	var workers sync.WaitGroup
	for content, want := range map[string]string{
		`<order id="7" n="3">it's "ü" --</order>`: `7|6|it's "ü" --`,
		"<?xml version='1.0' encoding='ISO-8859-1'?><!DOCTYPE order [<!ATTLIST order n CDATA '1'>]><order id='\xfc'/>": "ü|2|",
		"<order n='1'>" + strings.Repeat("<a>", 900) + strings.Repeat("</a>", 900) + "</order>":                        "|2|",
		"<order>" + strings.Repeat("x", 20_000) + "</order>":                                                           "content: parameters are larger",
		"<stop/>":                "content: no customer",
		"<order":                 "content: line 1",
		`<order xmlns="urn:o"/>`: `content: the result is empty: the root element is <order>, and <order> is in the namespace "urn:o"`,
		`<!DOCTYPE order [<!ENTITY n SYSTEM "rates.xml">]><order>&n;</order>`: "content: &n; is not supported",
	} {
		workers.Go(func() { expectOutcome(t, p, content, want) })
	}
	workers.Wait()
	if results, err := apply(t.Context(), mustBuild(t, dir, "xslt: {stylesheet: main.xsl, if-empty: filter}"), "<other/>"); len(results) > 0 || err != nil {
		t.Errorf("if-empty: %q, %v", results, err)
	}

	xmltest.WriteFile(t, dir, "rates.xml", "<rate>2</ra")
	expectOutcome(t, p, "<order/>", "external: rates.xml")
	if err := os.Remove(filepath.Join(dir, "rates.xml")); err != nil {
		t.Fatal(err)
	}
	expectOutcome(t, p, "<order/>", "external: rates.xml")
}

func TestXSLTMessageIsNoLoadFailure(t *testing.T) {
	xmltest.Require(t, "xsltproc")
	dir := folder(t, map[string]string{
		"main.xsl": stylesheet(`<xsl:import href="echo.xsl"/>`), "a.xml": "<a>1</a>", "b.xml": "<b>2</b>",
		"echo.xsl": printing(`<xsl:message><xsl:value-of select="."/></xsl:message>
			<xsl:value-of select="concat(document('a.xml'), document ( &quot;b.xml&quot; ), count(document('')))"/>`),
	})
	p := mustBuild(t, dir, "xslt: {stylesheet: main.xsl}")
	notes := []string{`<n>warning: failed to load external entity "b.xml"</n>`, "<n>a.xml:1: parser error</n>", "<n>-:1: text</n>"}
	for _, note := range notes {
		expectOutcome(t, p, note, "121")
	}
	xmltest.WriteFile(t, dir, "b.xml", "<b>2</")
	for _, note := range notes {
		expectOutcome(t, p, note, "external: b.xml")
	}
}

func TestProgramsAreCheckedAtTheStart(t *testing.T) {
	xmltest.Require(t, "xmllint", "xsltproc")
	dir := folder(t, map[string]string{
		"good.xsd": schema(orderSchema), "type.xsd": schema(`<xs:element name="a" type="none"/>`),
		"import.xsd": schema(`<xs:import namespace="urn:x" schemaLocation="missing.xsd"/>`),
		"syntax.xsl": printing(`<xsl:value-of select="a["/>`), "two.xsl": strings.Replace(printing(""), "1.0", "2.0", 1),
		"reads.xsl": printing(`<xsl:value-of select="document (a/@href)"/>`), "includes.xsl": stylesheet(`<xsl:include href="reads.xsl"/>`),
		"rate.xml": "<rate>2</rate>",
	})
	for config, want := range map[string]string{
		"xsd: {schema: good.xsd, program: no-such-xmllint}":    "libxml2-utils",
		"xsd: {schema: good.xsd, timeout: 0s}":                 "positive",
		"xsd: {schema: missing.xsd}":                           "missing.xsd",
		"xsd: {schema: type.xsd}":                              "does not resolve",
		"xsd: {schema: import.xsd}":                            "missing.xsd",
		"xslt: {stylesheet: syntax.xsl}":                       "exit code 5",
		"xslt: {stylesheet: good.xsd}":                         "exit code 5",
		"xslt: {stylesheet: two.xsl}":                          "XSLT 2.0",
		"xslt: {stylesheet: includes.xsl}":                     "trust-paths",
		"xslt: {stylesheet: reads.xsl, parameters: {'-o': x}}": "name of a parameter",
	} {
		if _, err := build(dir, config); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want an error with %q", config, err, want)
		}
	}
	trusting := mustBuild(t, dir, "xslt: {stylesheet: reads.xsl, trust-paths: true}")
	expectOutcome(t, trusting, `<a href="rate.xml"/>`, "2")
	expectOutcome(t, trusting, `<a href="other.xml"/>`, "content: other.xml")
}

func TestProgramsStayOffTheNetwork(t *testing.T) {
	xmltest.Require(t, "xmllint", "xsltproc")
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("%s was requested", r.URL) }))
	defer server.Close()
	dir := folder(t, map[string]string{
		"remote.xsd": schema(`<xs:import namespace="urn:x" schemaLocation="` + server.URL + `/x.xsd"/>`),
		"reads.xsl":  printing(`1<xsl:value-of select="document(a/@href)"/>`),
	})
	if _, err := build(dir, "xsd: {schema: remote.xsd}"); err == nil || !strings.Contains(err.Error(), "not local") {
		t.Errorf("a remote import: %v", err)
	}
	p := mustBuild(t, dir, "xslt: {stylesheet: reads.xsl, trust-paths: true}")
	expectOutcome(t, p, `<a href="`+server.URL+`/a.xml"/>`, "content: not local")
	expectOutcome(t, p, `<!DOCTYPE a SYSTEM "`+server.URL+`/a.dtd"><a/>`, "1")
}

func TestXSLTIsBounded(t *testing.T) {
	xmltest.Require(t, "xsltproc")
	limit(t, budget.Limits{Size: 100_000, Parts: 1})
	dir := folder(t, map[string]string{
		"square.xsl":    printing(`<xsl:for-each select="//a"><xsl:value-of select="/"/></xsl:for-each>`),
		"recursive.xsl": printing(`<xsl:apply-templates select="/"/>`),
	})
	square := mustBuild(t, dir, "xslt: {stylesheet: square.xsl}")
	expectOutcome(t, square, "<r>"+strings.Repeat("<a>xx</a>", 500)+"</r>", "content: larger than 100000 bytes")
	expectOutcome(t, mustBuild(t, dir, "xslt: {stylesheet: recursive.xsl}"), "<r/>", "content: recursion")
	if runtime.GOOS == "linux" && !testing.Short() {
		expectOutcome(t, square, "<r>"+strings.Repeat("<a/>", 1000)+strings.Repeat("x", 500_000)+"</r>", "content: bytes of memory")
	}
}

func TestProgramFailuresAreNotContentFaults(t *testing.T) {
	xmltest.Require(t, "sh", "sleep")
	dir := folder(t, map[string]string{"a.xsd": "", "behaviour": "exit 0"})
	script := xmltest.WriteFile(t, dir, "validator", "#!/bin/sh\n. ./behaviour\n")
	if err := os.Chmod(script, 0o700); err != nil {
		t.Fatal(err)
	}
	p := mustBuild(t, dir, "xsd: {schema: a.xsd, program: ./validator}")
	impatient := mustBuild(t, dir, "xsd: {schema: a.xsd, program: ./validator, timeout: 300ms}")

	xmltest.WriteFile(t, dir, "behaviour", "kill -KILL $$")
	expectOutcome(t, p, "<a/>", "external: validator crashed")
	xmltest.WriteFile(t, dir, "behaviour", "echo out of memory >&2; exit 3")
	expectOutcome(t, p, "<a/>", "external: exit code 3: out of memory")
	xmltest.WriteFile(t, dir, "behaviour", "exec sleep 600")
	expectOutcome(t, impatient, "<a/>", "external: did not finish within 300ms")
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := apply(ended, p, "<a/>"); !errors.Is(err, context.Canceled) || component.IsContent(err) {
		t.Errorf("after the end of the context: %v", err)
	}
	if err := os.Remove(script); err != nil {
		t.Fatal(err)
	}
	expectOutcome(t, p, "<a/>", "external: cannot start validator")
}
