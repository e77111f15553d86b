package interlok

import (
	"bytes"
	"encoding/xml"
	"io"
	"os"
	"regexp"
	"strconv"
	"strings"
)

const installSaxon = "; to run it with Saxon, install Java and copy Saxon-HE*.jar and xmlresolver*.jar from Interlok's lib folder into lib"

var (
	xpathLiteral = regexp.MustCompile(`"[^"]*"|'[^']*'`)
	// laterFunction matches the common functions of XPath 2.0, which Interlok also offers to a stylesheet of version 1.0.
	laterFunction = regexp.MustCompile(`(?:^|[^\w:.$-])((?:upper|lower)-case|replace|tokenize|matches|string-join|ends-with|exists|empty|distinct-values|` +
		`abs|avg|min|max|(?:current|format)-(?:date|dateTime|time))\s*\(`)
)

// checkStylesheet reports as gaps of e what xsltproc would ignore or fail on. It returns whether xsltproc appends a line break to a result
// without an XML declaration. It does not read included files, and a file that cannot be read is reported when the adapter is loaded.
func checkStylesheet(e *element, path string) (addsLineBreak bool) {
	text, _ := os.ReadFile(path)
	decoder, output, includes := xml.NewDecoder(bytes.NewReader(text)), map[string]string{}, false
	decoder.CharsetReader = func(string, io.Reader) (io.Reader, error) { // only ASCII matters here
		return bytes.NewReader(bytes.ToValidUTF8(text[decoder.InputOffset():], []byte("_"))), nil
	}
	for token, err := decoder.Token(); err == nil; token, err = decoder.Token() {
		tag, is := token.(xml.StartElement)
		if !is || tag.Name.Space != "http://www.w3.org/1999/XSL/Transform" {
			continue
		}
		includes = includes || tag.Name.Local == "import" || tag.Name.Local == "include"
		for _, attribute := range tag.Attr {
			if tag.Name.Local == "output" {
				output[attribute.Name.Local] = attribute.Value
			} else {
				checkInstruction(e, tag.Name.Local, attribute.Name.Local, attribute.Value)
			}
		}
	}
	return output["omit-xml-declaration"] == "yes" && output["indent"] == "" && !includes && (output["method"] == "xml" || output["method"] == "") &&
		!strings.Contains(strings.ToUpper(output["encoding"]), "UTF-16")
}

func checkInstruction(e *element, instruction, attribute, value string) {
	switch instruction + " " + attribute {
	case "stylesheet version", "transform version":
		if version, err := strconv.ParseFloat(value, 64); err == nil && version >= 2 {
			e.gap("the stylesheet declares XSLT %.1f, and xsltproc implements 1.0"+installSaxon, version)
		}
	case "sort lang", "sort case-order", "sort collation", "value-of separator":
		e.gap("the stylesheet uses %s in xsl:%s, which xsltproc does not apply as Interlok does"+installSaxon, attribute, instruction)
	}
	if attribute == "select" || attribute == "test" || attribute == "match" {
		for _, call := range laterFunction.FindAllStringSubmatch(xpathLiteral.ReplaceAllString(value, "''"), -1) {
			e.gap("the stylesheet calls %s, which is not a function of XSLT 1.0"+installSaxon, call[1])
		}
	}
}
