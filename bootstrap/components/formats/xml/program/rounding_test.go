package program

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/dom"
)

func TestHalfEven(t *testing.T) {
	if _, err := exec.LookPath("xsltproc"); err != nil {
		t.Skip("it needs xsltproc")
	}
	const start = `<xsl:stylesheet version="1.0" xmlns:xsl="http://www.w3.org/1999/XSL/Transform">`
	dir := t.TempDir()
	for name, body := range map[string]string{
		"text.xsl": `<xsl:output method="text"/>`,
		"main.xsl": `<xsl:include href="text.xsl"/><xsl:template match="n"><xsl:value-of select='concat(format-number(., "#,##0.00"), " ")'/></xsl:template>`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(start+body+"</xsl:stylesheet>"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s, err := NewStylesheet(t.Context(), Config{Program: "xsltproc", Dir: dir, Timeout: checkTimeout}, "main.xsl", false)
	if err != nil {
		t.Fatal(err)
	}
	doc, _ := dom.Parse("<a><n>0.125</n><n>0.135</n><n>-0.125</n><n>1.015</n><n>0.1251</n><n>1200</n></a>")
	got, err := s.WithHalfEven().Transform(t.Context(), doc, nil)
	if want := "0.12 0.14 -0.12 1.02 0.13 1,200.00 "; err != nil || string(got) != want {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}
