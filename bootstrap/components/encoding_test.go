package components_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/understudy-ha/understudy/bootstrap/components"
	"github.com/understudy-ha/understudy/plugins/component"
	"github.com/understudy-ha/understudy/profiler"
)

// A step that cannot read a text names the encoding that it looks like. Nobody gets JSON with other letters in it.
func TestStepsNameTheEncoding(t *testing.T) {
	made := factory(t, components.Options{})
	for _, test := range []struct{ mapping, content, want string }{
		{`root = this.name`, `{"name":"Müller"}`, ""},
		{`root = this.name`, "{\"name\":\"M\xfcller\"}", "windows-1252"},
		{`root = this.name`, "\xef\xbb\xbf{\"name\":\"M\"}", ""},
		{`root = this.name`, "\xff\xfe{\x00}\x00", "UTF-16"},
		{`root = content().parse_csv().index(0).name`, "name,town\nM\xfcller,x", "windows-1252"},
		{`root = content().length()`, "M\xfcller", ""}, // bytes stay bytes
		{`root = if true { throw("no") }`, "\x00\x01\xff", "no"},
	} {
		out, err := processor(t, made, `mapping: '`+strings.ReplaceAll(test.mapping, "'", "''")+`'`).Process(t.Context(), batch(test.content))
		must(t, err)
		failure := out[0].Err()
		switch {
		case test.want == "" && failure != nil:
			t.Errorf("%q: %v", test.content, failure)
		case test.want != "" && (failure == nil || !strings.Contains(failure.Error(), test.want) || !component.IsContent(failure)):
			t.Errorf("%q: %v, want %q", test.content, failure, test.want)
		}
	}
}

// XSLT is the work of a program, as the manual shows it.
func TestXSLT(t *testing.T) {
	if _, err := exec.LookPath("xsltproc"); err != nil {
		t.Skip(err)
	}
	style := filepath.Join(t.TempDir(), "order.xsl")
	must(t, os.WriteFile(style, []byte(`<xsl:stylesheet version="1.0" xmlns:xsl="http://www.w3.org/1999/XSL/Transform">
<xsl:output method="text"/>
<xsl:template match="/order"><xsl:value-of select="@id"/>: <xsl:value-of select="count(item)"/></xsl:template>
</xsl:stylesheet>`), 0o600))
	s := processor(t, factory(t, components.Options{}), fmt.Sprintf(`command: {name: xsltproc, args_mapping: '["%s", "-"]'}`, style))
	out, err := s.Process(t.Context(), batch(`<order id="7"><item/><item/></order>`, `<order`))
	must(t, err)
	if got := contents(t, out[0]); got[0] != "7: 2" || out[0].Err() == nil {
		t.Errorf("%q, %v", got, out[0].Err())
	}
}

// The services that Benthos lacks are checked like all others.
func TestOwnProcessorsAreChecked(t *testing.T) {
	made := factory(t, components.Options{})
	for text, want := range map[string]string{
		`xml: {operator: split, path: /a}`:  "",
		`csv: {separator: tab}`:             "",
		`charset: {fallback: windows-1252}`: "",
		`csv: {separators: tab}`:            "did you mean \"separator\"",
		`xml: {operator: join}`:             "join",
		`try: [{charset: {to: utf-16}}]`:    "",
	} {
		err := errors.Join(made.Check(spec(t, profiler.KindService, text))...)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}
