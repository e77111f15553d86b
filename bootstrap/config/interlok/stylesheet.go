package interlok

import (
	"bytes"
	"context"
	"encoding/xml"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/program"
	"github.com/understudy-ha/understudy/internal/textfile"
)

const installSaxon = "; to run it with Saxon, install Java and copy Saxon-HE*.jar and xmlresolver*.jar from Interlok's lib folder into lib"

const selectSaxon = "; to run it with the installed Saxon, as version 0.4.0 did, set transformer-factory-impl to net.sf.saxon.TransformerFactoryImpl"

var (
	xpathLiteral = regexp.MustCompile(`"[^"]*"|'[^']*'`)
	// laterFunction matches the common functions of XPath 2.0, which Interlok also offers to a stylesheet of version 1.0.
	laterFunction = regexp.MustCompile(`(?:^|[^\w:.$-])((?:upper|lower)-case|replace|tokenize|matches|string-join|ends-with|exists|empty|distinct-values|` +
		`abs|avg|min|max|(?:current|format)-(?:date|dateTime|time))\s*\(`)
)

// suitsXsltproc reports whether xsltproc is installed, and implements all of a stylesheet.
func suitsXsltproc(path string) bool {
	_, err := program.NewStylesheet(context.Background(), program.Config{Program: "xsltproc"}, path, program.Options{})
	suits := err == nil
	lacks := func(string, ...any) { suits = false }
	checkStylesheet(lacks, lacks, path)
	return suits
}

// checkStylesheet reports what xsltproc would ignore or fail on: as gaps, or as differences in included files, whose templates may be
// unused. It returns whether xsltproc appends a line break to a result without an XML declaration.
func checkStylesheet(gap, differs func(format string, args ...any), path string) (addsLineBreak bool) {
	files, output, report := []string{path}, map[string]string{}, gap
	for i := 0; i < len(files); i++ {
		for _, tag := range instructions(files[i]) {
			for _, attribute := range tag.Attr {
				switch name := tag.Name.Local; {
				case name == "output":
					output[attribute.Name.Local] = attribute.Value
				case (name == "import" || name == "include") && attribute.Name.Local == "href":
					files = compact(append(files, filepath.Join(filepath.Dir(files[i]), attribute.Value)))
				default:
					checkInstruction(report, name, attribute.Name.Local, attribute.Value)
				}
			}
		}
		report = differs
	}
	return output["omit-xml-declaration"] == "yes" && output["indent"] == "" && len(files) == 1 && (output["method"] == "xml" || output["method"] == "") &&
		!strings.Contains(strings.ToUpper(output["encoding"]), "UTF-16")
}

// instructions returns the XSLT elements of a file. One that cannot be read is reported when the adapter is loaded.
func instructions(path string) (tags []xml.StartElement) {
	text, _ := os.ReadFile(path)
	if decoded, err := textfile.UTF8(text); err == nil {
		text = decoded
	}
	decoder := xml.NewDecoder(bytes.NewReader(bytes.ToValidUTF8(text, []byte("_")))) // only ASCII matters here
	decoder.CharsetReader = func(_ string, input io.Reader) (io.Reader, error) { return input, nil }
	decoder.Strict = false // a DOCTYPE can declare entities
	for token, err := decoder.Token(); err == nil; token, err = decoder.Token() {
		if tag, is := token.(xml.StartElement); is && tag.Name.Space == "http://www.w3.org/1999/XSL/Transform" {
			tags = append(tags, tag)
		}
	}
	return tags
}

func checkInstruction(report func(format string, args ...any), instruction, attribute, value string) {
	switch instruction + " " + attribute {
	case "stylesheet version", "transform version":
		if version, err := strconv.ParseFloat(value, 64); err == nil && version >= 2 {
			report("the stylesheet declares XSLT %.1f, and xsltproc implements 1.0"+installSaxon, version)
		}
	case "sort lang", "sort case-order", "sort collation", "value-of separator":
		report("the stylesheet uses %s in xsl:%s, which xsltproc does not apply as Interlok does"+installSaxon, attribute, instruction)
	}
	if attribute == "select" || attribute == "test" || attribute == "match" {
		for _, call := range laterFunction.FindAllStringSubmatch(xpathLiteral.ReplaceAllString(value, "''"), -1) {
			report("the stylesheet calls %s, which is not a function of XSLT 1.0"+installSaxon, call[1])
		}
	}
}
