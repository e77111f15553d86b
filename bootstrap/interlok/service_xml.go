package interlok

import (
	"encoding/xml"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/xml/xpath"
)

func xmlServices() map[string]service {
	return map[string]service{
		"xpath-metadata-service": xpathToMetadata,
		"xpath-service":          xpathExecutions,
		"xml-transform-service":  transformXML,
		"xml-validation-service": validateXML,
	}
}

// prefixes are the namespaces of an XPath expression.
type prefixes map[string]string

// xpathNamespaces reads the options with which a component parses XML.
func xpathNamespaces(e *element) prefixes {
	names := prefixes{"": ""} // a name without a prefix is in no namespace
	for _, p := range e.pairs("namespace-context") {
		names[p.key] = p.at.text("value", "")
	}
	parser := e.child("xml-document-factory-config")
	parser.only("namespace-aware", "true")
	parser.only("validating", "false")
	parser.only("xinclude-aware", "false")
	parser.only("ignore-whitespace", "false")
	parser.only("ignore-comments", "false")
	parser.ignore("coalescing", "expand-entity-references") // CDATA is text, and entities are refused
	for _, feature := range parser.pairs("features") {
		if !strings.HasSuffix(feature.key, "/disallow-doctype-decl") {
			feature.at.gap("the parser feature %s is not supported", feature.key)
		}
	}
	return names
}

func (p prefixes) literal() string {
	var entries []string
	for _, prefix := range slices.Sorted(maps.Keys(p)) {
		entries = append(entries, quote(prefix)+": "+quote(p[prefix]))
	}
	return "{" + strings.Join(entries, ", ") + "}"
}

// path returns the expression in e as a Bloblang string. It must select nodes.
func (p prefixes) path(e *element) string { return p.check(e, e.ownText(), true) }

func (p prefixes) check(at *element, source string, nodes bool) string {
	compiled, err := xpath.Compile(source, p)
	switch {
	case placeholder.MatchString(source):
		at.gap("%%message{} is not supported in an XPath expression, because text from a message would be evaluated")
	case err != nil:
		at.gap("only XPath 1.0 is supported: %v", err)
	case nodes && !compiled.SelectsNodes():
		at.gap("the XPath expression %s does not select nodes", source)
	}
	return quote(source)
}

// withoutNaN returns the method that empties the result of arithmetic on a missing value. Interlok's XPath gives NaN only for number().
func (p prefixes) withoutNaN(e *element) string {
	if compiled, err := xpath.Compile(e.ownText(), p); err != nil || !compiled.IsNumber() || strings.Contains(e.ownText(), "number(") {
		return ""
	}
	return `.replace_all("NaN", "")`
}

func xpathToMetadata(_ *scope, e *element) []step {
	names := xpathNamespaces(e)
	lines := []string{"let namespaces = " + names.literal()}
	for _, query := range e.each("xpath-query") {
		many, found := choose(query, "XPath query", map[string]bool{"configured-xpath-query": false, "multi-item-configured-xpath-query": true})
		if !found {
			continue
		}
		source, required := query.required("xpath-query"), ".not_empty()"
		if query.boolean("allow-empty-results", false) {
			required = ""
		}
		value := "content().xpath(" + names.check(source, "string("+strings.TrimSpace(source.ownText())+")", false) + ", $namespaces)" +
			names.withoutNaN(source) + required
		if many {
			query.only("as-xml-string", "false")
			query.differs("an element with child elements gives all its text; Interlok takes only the text before the first child")
			value = "content().xpath_all(" + names.path(source) + ", $namespaces)" + required +
				`.map_each(text -> if text.trim() == "" { "" } else { text }).join(` + quote(query.ref("separator", "|")) + ")"
		} else if query.boolean("as-xml-string", false) {
			query.differs("the XML keeps the layout that it has in the document")
			value = "content().xpath_xml(" + names.path(source) + ", $namespaces).index(0).or(\"\")" + required
		}
		lines = append(lines, setMetadata(query, query.required("metadata-key").ownText(), value))
	}
	return mappingOf(lines...)
}

func xpathExecutions(s *scope, e *element) []step {
	names := xpathNamespaces(e)
	lines := []string{"let document = " + dataInput(s, e.child("xml-source")), "let namespaces = " + names.literal()}
	for _, execution := range e.each("xpath-execution") {
		source := execution.required("source")
		path := names.check(source, constantInput(source), true)
		lines = append(lines, dataOutput(execution.required("target"), "$document.xpath_xml("+path+", $namespaces).join()"))
	}
	return mappingOf(lines...)
}

func transformXML(s *scope, e *element) []step {
	e.ignore("cache-transforms", "metadata-key") // the key counts only with allow-override
	e.only("allow-override", "false")
	e.only("output-message-encoding", "UTF-8")
	if factory := e.child("xml-transformer-factory"); factory != nil {
		choose(factory, "transformer", map[string]bool{"xslt-transformer-factory": true})
		factory.ignore("transformer-factory-impl", "fail-on-recoverable-error")
		factory.child("transformer-factory-attributes")
		factory.child("transformer-factory-features")
		xpathNamespaces(factory)
	}
	stylesheet := fixedPath(s, e.required("url"))
	if version := xsltVersion(s.resolve(stylesheet)); version >= 2 {
		e.gap("the stylesheet declares XSLT %.1f, and only 1.0 is supported; declare version 1.0 if it needs no more", version)
	}
	config := fields("stylesheet", stylesheet, "half-even", true)
	parameter := e.child("transform-parameter")
	if passes, _ := choose(parameter, "transform parameter", map[string]bool{
		"xml-transform-string-parameter": true, "xml-transform-no-parameters": false,
	}); passes {
		config.set("parameters-from", "metadata().filter(m -> "+joinConditions(patternConditions(parameter.child("metadata-filter")), " && ", "true")+")")
	}
	e.differs("xsltproc runs the stylesheet: it must be XSLT 1.0, the result may be indented differently, and an empty result fails; " +
		"computed numbers have about 15 digits, and 1000000 is not written as 1.0E6; " +
		"format-number rounds halves up in an included file, with a computed picture or with another decimal format")
	return []step{{kind: "xslt", config: config}}
}

// xsltVersion returns the version that a stylesheet declares, or 0. A file that cannot be read is reported when the adapter is loaded.
func xsltVersion(path string) float64 {
	text, _ := os.ReadFile(path)
	var root struct {
		XMLName xml.Name
		Version float64 `xml:"version,attr"`
	}
	if xml.Unmarshal(text, &root) != nil || root.XMLName.Space != "http://www.w3.org/1999/XSL/Transform" {
		return 0
	}
	return root.Version
}

func validateXML(s *scope, e *element) (steps []step) {
	for _, validator := range e.child("validators").all() {
		hasSchema, found := choose(validator, "validator", map[string]bool{
			"xml-basic-validator": false, "basic-xml-schema-validator": true, "extended-xml-schema-validator": true, "xml-schema-validator": true,
		})
		switch {
		case hasSchema:
			validator.ignore("schema-cache")
			steps = append(steps, step{kind: "xsd", config: fields("schema", fixedPath(s, validator.required("schema")))})
		case found:
			xpathNamespaces(validator)
			steps = append(steps, mappingOf(`root = if content().xpath("count(/*)") != 1 { throw("the content is not one XML document") }`)...)
		}
	}
	return steps
}
