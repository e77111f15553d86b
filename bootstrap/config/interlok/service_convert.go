package interlok

import (
	"regexp"
	"strconv"
)

// conversionServices convert between JSON and XML, and from CSV without a header to XML.
func conversionServices() map[string]service {
	return map[string]service{"json-xml-transform-service": convertJSONAndXML, "unchecked-csv-to-xml-transform": numberedCellsToXML}
}

var elementName = regexp.MustCompile(`^[A-Za-z_][\w.-]*(:[A-Za-z_][\w.-]*)?$`)

func convertJSONAndXML(s *scope, e *element) []step {
	driver := e.child("driver")
	if driver != nil {
		inactive(driver, "simple-transformation-driver")
	}
	root := driver.text("json-tag", "json")
	if !elementName.MatchString(root) {
		driver.gap("%q is not supported as the name of the root element", root)
	}
	switch direction := e.text("direction", "JSON_TO_XML"); direction {
	case "JSON_TO_XML":
		e.differs("numbers keep their digits, the last of two equal keys counts, and invalid JSON or a key that is no XML name fails the message")
		return mappingOf("root = " + asContent(s, inUTF8(s, "content()")+".json_to_plain_xml("+quote(root)+")"))
	case "XML_TO_JSON":
		e.differs("numbers keep their digits, a text such as 01.5 or 2.5f stays text, and XML that is not well-formed fails the message")
		return mappingOf("root = " + asContent(s, inUTF8(s, "content()")+".plain_xml_to_json("+quote(root)+")"))
	default:
		e.gap("%q is not a direction", direction)
		return nil
	}
}

// numberedCellsToXML translates the services that name each cell by its position. Only the unchecked one allows a row that is longer
// than the first.
func numberedCellsToXML(s *scope, e *element) []step {
	e.only("output-message-encoding", "UTF-8")
	e.only("include-line-number-attribute", "false")
	separator, _ := csvDialect(e)
	e.differs("the XML is not indented, a line break in a cell stays as it is, text after a closing quote fails the message, " +
		"and a byte order mark and spaces around a quoted cell are dropped")
	lines := []string{`let rows = if content().re_match("^[\r\n]*$") { [] } else { content().parse_csv(parse_header_row: false, delimiter: ` +
		quote(separator) + ", short_rows: true) }"}
	if e.kind() != "unchecked-csv-to-xml-transform" {
		lines = append(lines, `root = if $rows.any(row -> row.length() > $rows.index(0).length()) { throw("a row has more cells than the first") }`)
	}
	strip := strconv.FormatBool(e.boolean("strip-illegal-xml-chars", true))
	return onUTF8(s, mappingOf(append(lines, `let json = if $rows.length() == 0 { "[]" } else { $rows.string() }`,
		`root = $json.json_rows_to_xml(root: "csv-xml", row: "record", cell: "csv-field-", strip: `+strip+")")...), false)
}
