// Package xmltest generates documents for tests, and runs the programs of libxml2 as a reference.
package xmltest

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

var scale = flag.Int("xml.scale", 1, "multiplies the number of generated cases")

// Cases returns how many cases a test should generate: a tenth of full under -short, and more with -xml.scale.
func Cases(full int) int {
	if testing.Short() {
		return max(full/10, 1)
	}
	return full * *scale
}

// Require skips a test if a program is not installed.
func Require(t testing.TB, programs ...string) {
	t.Helper()
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("%s is not installed", program)
		}
	}
}

// Run returns the output of a program that must succeed.
func Run(t testing.TB, input, program string, args ...string) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &stderr
	output, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v: %.2000s\ninput: %s", program, err, &stderr, input)
	}
	return string(output)
}

// Canonical returns a document as Canonical XML 1.0 with comments.
func Canonical(t testing.TB, document string) string {
	t.Helper()
	return Run(t, document, "xmllint", "--nonet", "--c14n", "-")
}

// WriteFile writes a file into a directory and returns its path.
func WriteFile(t testing.TB, dir, name, content string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// Generator makes seeded random choices.
type Generator struct{ *rand.Rand }

// NewGenerator returns the generator for a seed.
func NewGenerator(seed int) Generator { return Generator{rand.New(rand.NewPCG(uint64(seed), 1))} }

// Pick returns one of its arguments.
func (g Generator) Pick(choices ...string) string { return choices[g.IntN(len(choices))] }

// Document returns a well-formed document. Its elements are a, b and c, and its attributes x, y and id. The prefixes o and p are bound
// to urn:o and urn:p, except where an element binds them again.
func (g Generator) Document() string {
	var out strings.Builder
	out.WriteString(g.Pick("", `<?xml version="1.0"?>`, "<?xml version='1.0' encoding='UTF-8' standalone='yes'?>\r\n"))
	out.WriteString(g.Pick("", "", "", "<!DOCTYPE a>\n",
		"<!DOCTYPE a [\n<!ELEMENT a ANY><!-- ]> --><!ENTITY unused 'a>b'>\n"+
			`<!ATTLIST b x NMTOKENS #IMPLIED y CDATA "1 &amp;  2"><!ATTLIST c x (u|v) ' u ' x CDATA 'ignored'>]>`))
	out.WriteString(g.Pick("", "", "<!-- before -->\n", "<?style href='a'?>"))
	g.element(&out, 0, ` xmlns:o="urn:o" xmlns:p='urn:p'`)
	out.WriteString(g.Pick("", "\n", "\n<!--after--><?end?>"))
	return out.String()
}

func (g Generator) element(out *strings.Builder, depth int, declarations string) {
	name := g.Pick("a", "a", "a", "b", "b", "b", "c", "c", "o:a", "p:b", "größe")
	if depth > 0 && g.IntN(8) == 0 {
		declarations = g.Pick(` xmlns="urn:o"`, ` xmlns="urn:d"`, ` xmlns:o="urn:other"`, ` xmlns:q="urn:p"`, ` xmlns=""`)
	}
	out.WriteString("<" + name)
	for _, attribute := range []string{"x", "y", "o:x"} {
		if g.IntN(3) == 0 {
			fmt.Fprintf(out, "%s%s%s%[4]s%s%[4]s", g.Pick(" ", " ", "\r\n  "), attribute, g.Pick("=", "=", " = "), g.Pick(`"`, `'`), g.text())
		}
	}
	switch g.IntN(12) {
	case 0:
		fmt.Fprintf(out, ` xml:lang="%s"`, g.Pick("en", "EN-gb", "de", ""))
	case 1:
		fmt.Fprintf(out, ` xml:id="n%d"`, out.Len())
	}
	out.WriteString(declarations)
	children := g.IntN(max(7-2*depth, 2))
	if depth == 0 {
		children += 4
	}
	if children == 0 && g.IntN(2) == 0 {
		out.WriteString(g.Pick("/>", " />"))
		return
	}
	out.WriteString(">")
	for range children {
		switch choice := g.IntN(10); {
		case choice < 5 && depth < 4:
			g.element(out, depth+1, "")
		case choice < 9:
			out.WriteString(g.text())
		default:
			out.WriteString(g.Pick("<![CDATA[Bolt & <Nut>]]>", "<![CDATA[4]]>", "<![CDATA[]]]]><![CDATA[>\nx]]>", "<!-- a &amp; <b>\r\n-->", "<!--3-->", "<?pi  1 ?>", "<?other?>"))
		}
	}
	out.WriteString("</" + name + g.Pick(">", ">", " >"))
}

func (g Generator) text() string {
	return g.Pick("1", "2", "3", "2", " 5 ", "\n7\n", ".5", "007", "+4", "1,5", "true", "abc", "b", "a  b\tc", "Müller 😀", "\u00a0x\u00a0", "", " ", "\n  ",
		"x\r\ny\rz", "&#13;&#x9;&#10;", "&lt;&amp;&gt;&quot;&apos;", `\n`, "&#x1F600;", "NaN", "Infinity", "0x10", " -3 ")
}
