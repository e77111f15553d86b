package program

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/dom"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/internal/xmltest"
)

func sheet(declarations string) string {
	return `<xsl:stylesheet version="1.0" xmlns:xsl="` + xslNamespace + `">` + declarations + `<xsl:output omit-xml-declaration="yes"/></xsl:stylesheet>`
}

func template(body string) string {
	return sheet(`<xsl:template match="/*">` + body + `</xsl:template>`)
}

func valueOf(expression string) string { return `<xsl:value-of select="` + expression + `"/>` }

// install writes a stylesheet as a file that main.xsl includes.
func install(t *testing.T, stylesheet string) Config {
	dir := t.TempDir()
	xmltest.WriteFile(t, dir, "main.xsl", sheet(`<xsl:include href="a%20b.xsl"/>`))
	xmltest.WriteFile(t, dir, "a b.xsl", stylesheet)
	xmltest.WriteFile(t, dir, "rate.xml", "<rate>2</rate>")
	return Config{Dir: dir, Timeout: checkTimeout}
}

// outcome returns the output, or the error after "content: " or "external: ".
func outcome(t *testing.T, s Transformer, input string) string {
	doc, err := dom.Parse(input)
	if err != nil {
		t.Fatal(err)
	}
	output, err := s.Transform(t.Context(), doc, map[string]string{"p": "7"})
	if _, is := errors.AsType[*DocumentError](err); is {
		return "content: " + err.Error()
	} else if err != nil {
		return "external: " + err.Error()
	}
	return strings.TrimSpace(string(output))
}

// expect compares an output exactly, and an error by its class and a part of its text.
func expect(t *testing.T, got, want string) {
	t.Helper()
	if class, text, isError := strings.Cut(want, ": "); got != want && (!isError || !strings.HasPrefix(got, class) || !strings.Contains(got, text)) {
		t.Errorf("got %.900s\nwant %.900s", got, want)
	}
}

func withXsltproc(t *testing.T, stylesheet, input string) string {
	xmltest.Require(t, "xsltproc")
	config := install(t, stylesheet)
	config.Program = "xsltproc"
	s, err := NewStylesheet(t.Context(), config, "main.xsl", Options{HalfEven: true})
	if err != nil {
		return "refused: " + err.Error()
	}
	return outcome(t, s, input)
}

const order = `<!DOCTYPE o [<!ATTLIST div key ID #IMPLIED><!NOTATION png SYSTEM "png"><!ENTITY bolt SYSTEM "urn:bolt" NDATA png>]><o><div key="k">4.98</div></o>`

func TestXsltproc(t *testing.T) {
	for _, c := range [][2]string{
		{template(`<xsl:variable name="v" select="div * 2"/><r a="{{{$v}}}" b="{concat('}', * div (0.5))}"><xsl:copy-of select="$v"/></r>`), `<r a="{9.96}" b="}9.96">9.96</r>`},
		{template(`<xsl:variable name="v"><b/></xsl:variable><xsl:copy-of select="$v"/><xsl:copy-of select="$v"/>`), `<b/><b/>`},
		{template(valueOf(`concat(3000000000, ' ', -12345678901.25, ' ', 1 div 4000000, ' ', 1234567890123456, ' ', 1 div 0, ' ', 10 div 3, ' ', div, last())`)),
			"3000000000 -12345678901.25 0.00000025 1234567890123456 Infinity 3.333333333333333 4.981"},
		{`<r xsl:version="1.0" xmlns:xsl="` + xslNamespace + `" a="{. * document('rate.xml')}"/>`, `<r a="9.96"/>`},
		{`<!DOCTYPE s [<!ENTITY n "2">]>` + template(valueOf(". * &n; * count(document('')//xsl:template)")), "9.96"},
		{sheet(`<xsl:decimal-format name="de" decimal-separator="," grouping-separator="."/><xsl:template match="/">` +
			valueOf(`concat(format-number(-1234.125, concat('#.##0', ',00'), 'de'), ' ', format-number(0.125, '0%'), ' ', format-number(2.5, '#'))`) + `</xsl:template>`), "-1.234,12 12% 2"},
		{template(valueOf(`concat(id('k'), unparsed-entity-uri('bolt'))`)), "4.98urn:bolt"},
		{template(`<xsl:if test="function-available('abs')">` + valueOf("abs(.)") + `</xsl:if><xsl:value-of xmlns:m="http://exslt.org/math" select="m:abs(-9.96)"/>`), "9.96"},
		{strings.Replace(sheet(`<f:function name="my:twice"><f:result select=". * 2"/></f:function><my:data a="{abs(1)}"/><xsl:variable name="v" select="string(my:twice())"/>`+
			`<xsl:template match="/">`+valueOf("$v")+`</xsl:template>`), ">", ` xmlns:my="urn:my" xmlns:f="`+functionsNamespace+`" extension-element-prefixes="f">`, 1), "9.96"},
		{template("\n" + valueOf("$none")), "content: a b.xsl line 2"},
		{template(`<xsl:apply-templates select="."/>`), "content: recursion exceeds the depth"},
		{template("\n" + `<xsl:for-each-group select="*" group-by="."/>`), "refused: a b.xsl, line 2: xsltproc implements XSLT 1.0 and EXSLT, but not xsl:for-each-group"},
		{template(`<r><xsl:attribute name="a" select="."/></r>`), `refused: select="." in xsl:attribute`},
		{template(`<r xsl:expand-text="yes">{.}</r>`), "refused: expand-text"},
		{template(`<r a="{upper-case(.)}"/>`), "refused: the function upper-case"},
		{template(`<xsl:number format="Ww"/>`), `refused: format="Ww"`},
		{template(`ok<xsl:if test="off" xmlns:x="urn:x">` + valueOf("x:f()") + `</xsl:if>`), "ok"},
		{template(`ok<xsl:if test="." xmlns:x="urn:x">` + valueOf("x:f()") + `</xsl:if>`), "content: function"},
		{strings.Replace(template(`ok<xsl:if test="."><x:run/></xsl:if>`), ">", ` xmlns:x="urn:x" extension-element-prefixes="x">`, 1), "content: run"},
		{template(`<x:run xmlns:x="urn:x" xsl:extension-element-prefixes="x"/>`), "refused: the element x:run"},
		{template(valueOf("for $a in * return $a")), "refused: engine: saxon"},
		{template(`<r a="{1 to 3}"/>`), "refused: engine: saxon"},
	} {
		expect(t, withXsltproc(t, c[0], order), c[1])
	}
}

func TestAmountsAreWrittenAndRoundedExactly(t *testing.T) {
	var input strings.Builder
	var want []string
	for mills := 5; mills < 20_000; mills += 5 {
		cents := mills / 10
		if mills%20 == 15 {
			cents++
		}
		fmt.Fprintf(&input, "<n>%.3f</n>", float64(mills)/1000)
		want = append(want, fmt.Sprintf("%s/%.2f", strconv.FormatFloat(float64(2*mills)/1000, 'f', -1, 64), float64(cents)/100))
	}
	got := strings.Fields(withXsltproc(t, template(`<xsl:for-each select="n">`+valueOf(`concat(. * 2, '/', format-number(., '0.00'), ' ')`)+`</xsl:for-each>`), "<o>"+input.String()+"</o>"))
	if len(got) != len(want) {
		t.Fatal(got)
	}
	for i := range want {
		expect(t, got[i], want[i])
	}
}

func TestLaterCodeFailsOnlyWhereItMatters(t *testing.T) {
	xmltest.Require(t, "xsltproc")
	const group = `<xsl:for-each-group select="*" group-by="."/>`
	within := func(match, body string) string {
		return sheet(`<xsl:template match="` + match + `"><r>` + body + `</r></xsl:template>`)
	}
	for _, c := range [][2]string{
		{template(`<xsl:param name="p" as="xs:string" required="no" select="1"/>` + valueOf("$p")), "1"},
		{template(`<xsl:variable name="v" as="element()"><a/></xsl:variable>`), "refused: as="},
		{template("<r>" + group + "</r>"), "refused: for-each-group"},
		{template(`<xsl:if test="exists(a)"/>`), "refused: exists"},
		{template(`ok<xsl:if test="off">` + group + valueOf("abs(.)") + `</xsl:if>`), "ok"},
		{within("other", group), "4.98"},
		{template(`<xsl:choose><xsl:when test="1">ok</xsl:when><xsl:when test="exists(a)"/></xsl:choose>`), "ok"},
		{template(`<xsl:choose><xsl:when test="0"/><xsl:when test="exists(a)"/></xsl:choose>`), "content: function"},
		{template(`<xsl:choose><xsl:when test="exists(a)"/></xsl:choose>`), "refused: exists"},
		{sheet(`<xsl:variable name="v">` + group + `</xsl:variable>`), "4.98"},
		{sheet(`<xsl:variable name="v">` + group + `</xsl:variable><xsl:variable name="w" select="$v"/>`), "refused: for-each-group"},
		{sheet(`<xsl:variable name="v" select="abs(1)"/>`), "refused: abs"},
		{sheet(`<xsl:key name="k" match="*" use="abs(.)"/>`), "4.98"},
		{sheet(`<xsl:key name="k" match="*" use="abs(.)"/><xsl:variable name="w" select="key('k', 1)"/>`), "refused: abs"},
		{sheet(`<xsl:attribute-set name="s"><xsl:attribute name="a" select="1"/></xsl:attribute-set>`), "4.98"},
		{sheet(`<xsl:template name="t"><xsl:param name="p" tunnel="yes"/></xsl:template>`), "4.98"},
		{within("div", group), "content: not xsl:for-each-group"},
		{within("div", valueOf("abs(.)")), "content: function"},
		{within("div", `<xsl:if test="exists(a)"/>`), "content: function"},
		{within("div", `<xsl:for-each select="/|."><xsl:sort select="abs(.)"/></xsl:for-each>`), "content: function"},
		{within("div", `<xsl:number value="abs(.)"/>`), "content: function"},
		{within("div", `<a b="{abs(.)}"/>`), "content: function"},
		{within("div", `<xsl:apply-templates select="reverse(*)"/>`), "content: function"},
		{within("div", `<xsl:copy-of select="1"/><xsl:attribute name="a" select="."/>`), "content: in xsl:attribute"},
		{within("div", `<xsl:for-each select="."><xsl:sort collation="c"/></xsl:for-each>`), "content: collation"},
	} {
		config, warned := install(t, c[0]), false
		config.Program = "xsltproc"
		s, err := NewStylesheet(t.Context(), config, "main.xsl", Options{Warn: func(error) { warned = true }})
		if err != nil {
			expect(t, "refused: "+err.Error(), c[1])
		} else if expect(t, outcome(t, s, order), c[1]); !warned {
			t.Errorf("no warning for %s", c[0])
		}
	}
}
