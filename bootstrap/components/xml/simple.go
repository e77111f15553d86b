package xml

import (
	"bytes"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// An XML element is an object in JSON, as in Redpanda Connect: attributes have a "-" before their names, the text beside them is "#text",
// elements that repeat are a list, and one with text alone is that text. Prefixes of namespaces stay on the names.
const (
	attributeMark = "-"
	textKey       = "#text"
	// cdataKey and childrenKey are for writing alone: text as a CDATA section, and a list of elements in their order.
	cdataKey    = "#cdata"
	childrenKey = "#children"
)

// deepest is how far elements may be nested: to go down costs stack, and nobody can recover when that is used up.
const deepest = 1000

// element is an XML element that is being read.
type element struct {
	name     string
	fields   map[string]any
	text     strings.Builder
	hasInner bool
}

// parseXML reads a document. cast makes numbers and truth values of texts that are such. lists are elements that are a list also if there
// is only one.
func parseXML(content []byte, cast bool, lists []string) (any, error) {
	text, err := plainXML(content)
	if err != nil {
		return nil, err
	}
	decoder := xml.NewDecoder(bytes.NewReader(text))
	root := &element{fields: map[string]any{}}
	open := []*element{root}
	for {
		token, err := decoder.RawToken()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		top := open[len(open)-1]
		switch token := token.(type) {
		case xml.StartElement:
			if len(open) > deepest {
				return nil, tooDeep()
			}
			if len(open) == 1 && len(root.fields) > 0 {
				return nil, fault(decoder, "there is a second root element, "+fullName(token.Name))
			}
			top.hasInner = true
			e := &element{name: fullName(token.Name), fields: map[string]any{}}
			for _, a := range token.Attr {
				e.fields[attributeMark+fullName(a.Name)] = castText(a.Value, cast)
			}
			open = append(open, e)
		case xml.EndElement:
			if len(open) == 1 || top.name != fullName(token.Name) {
				return nil, fault(decoder, fmt.Sprintf("</%s> closes <%s>", fullName(token.Name), top.name))
			}
			open = open[:len(open)-1]
			open[len(open)-1].add(top.name, top.value(cast), lists)
		case xml.CharData:
			top.text.Write(token)
		}
	}
	switch {
	case len(open) > 1:
		return nil, fmt.Errorf("the document ends within <%s>", open[len(open)-1].name)
	case len(root.fields) == 0:
		return nil, errors.New("there is no element: it is no XML")
	}
	return root.fields, nil
}

func tooDeep() error { return fmt.Errorf("elements are nested more than %d deep", deepest) }

func fault(decoder *xml.Decoder, what string) error {
	line, _ := decoder.InputPos()
	return fmt.Errorf("line %d: %s", line, what)
}

func fullName(name xml.Name) string {
	if name.Space == "" {
		return name.Local
	}
	return name.Space + ":" + name.Local
}

// add puts an inner element into its place.
func (e *element) add(name string, value any, lists []string) {
	switch before, repeated := e.fields[name]; {
	case !repeated && slices.Contains(lists, name):
		e.fields[name] = []any{value}
	case !repeated:
		e.fields[name] = value
	default:
		list, is := before.([]any)
		if !is {
			list = []any{before}
		}
		e.fields[name] = append(list, value)
	}
}

func (e *element) value(cast bool) any {
	text := e.text.String()
	if len(e.fields) == 0 {
		return castText(text, cast)
	}
	if e.hasInner {
		text = strings.TrimSpace(text) // the line breaks between elements
	}
	if text != "" {
		e.fields[textKey] = castText(text, cast)
	}
	return e.fields
}

// castText reads a text as JSON would, so that 007 stays a text.
func castText(text string, cast bool) any {
	if !cast {
		return text
	}
	switch text {
	case "true", "false":
		return text == "true"
	}
	var number json.Number
	if text != "" && text[0] != '"' && json.Unmarshal([]byte(text), &number) == nil && number != "" {
		return number
	}
	return text
}

// elementName is what names may look like; the standard allows more signs.
var elementName = regexp.MustCompile(`^[\pL_][\pL\pN\pM._-]*(?::[\pL_][\pL\pN\pM._-]*)?$`)

// formatXML writes an object with one root element.
func formatXML(value any, indent string) ([]byte, error) {
	root, ok := value.(map[string]any)
	if !ok || len(root) != 1 {
		return nil, errors.New("want an object with one key, the root element")
	}
	w := &xmlWriter{indent: indent}
	w.out.WriteString(xml.Header)
	for name, inner := range root {
		if _, several := inner.([]any); several {
			return nil, fmt.Errorf("%s is a list: a document has one root element", name)
		}
		if err := w.element(name, inner, 0); err != nil {
			return nil, err
		}
	}
	return w.out.Bytes(), nil
}

type xmlWriter struct {
	out    bytes.Buffer
	indent string
}

func (w *xmlWriter) breakLine(depth int) {
	if w.indent != "" {
		w.out.WriteString("\n" + strings.Repeat(w.indent, depth))
	}
}

func (w *xmlWriter) element(name string, value any, depth int) error {
	if depth > deepest {
		return tooDeep()
	}
	if !elementName.MatchString(name) {
		return fmt.Errorf("%q cannot be the name of an element", name)
	}
	object, ok := value.(map[string]any)
	if !ok {
		text, err := xmlText(name, value)
		if err != nil {
			return err
		}
		if text == "" {
			fmt.Fprintf(&w.out, "<%s/>", name)
			return nil
		}
		fmt.Fprintf(&w.out, "<%s>", name)
		w.escape(text)
		fmt.Fprintf(&w.out, "</%s>", name)
		return nil
	}
	w.out.WriteString("<" + name)
	keys := slices.Sorted(maps.Keys(object))
	for _, key := range keys {
		attribute, is := strings.CutPrefix(key, attributeMark)
		if !is {
			continue
		}
		if !elementName.MatchString(attribute) {
			return fmt.Errorf("%q cannot be the name of an attribute", attribute)
		}
		text, err := xmlText(name+" "+attribute, object[key])
		if err != nil {
			return err
		}
		w.out.WriteString(" " + attribute + `="`)
		w.escape(text)
		w.out.WriteString(`"`)
	}
	w.out.WriteString(">")
	inner, err := w.inner(name, object, keys, depth+1)
	if err != nil {
		return err
	}
	if inner {
		w.breakLine(depth)
	}
	fmt.Fprintf(&w.out, "</%s>", name)
	return nil
}

// inner writes what stands between the tags of an element, and reports whether there are elements in it.
func (w *xmlWriter) inner(name string, object map[string]any, keys []string, depth int) (elements bool, err error) {
	for _, key := range keys {
		switch value := object[key]; {
		case strings.HasPrefix(key, attributeMark):
		case key == textKey, key == cdataKey:
			text, err := xmlText(name, value)
			if err != nil {
				return false, err
			}
			if key == textKey {
				w.escape(text)
			} else {
				w.out.WriteString("<![CDATA[" + strings.ReplaceAll(text, "]]>", "]]]]><![CDATA[>") + "]]>")
			}
		case key == childrenKey:
			list, ok := value.([]any)
			if !ok {
				return false, fmt.Errorf("%s of %s: want a list of objects with one key each", childrenKey, name)
			}
			for _, child := range list {
				one, ok := child.(map[string]any)
				if !ok || len(one) != 1 {
					return false, fmt.Errorf("%s of %s: want a list of objects with one key each", childrenKey, name)
				}
				for inner, value := range one {
					if err := w.repeated(inner, value, depth); err != nil {
						return false, err
					}
				}
				elements = true
			}
		default:
			if err := w.repeated(key, value, depth); err != nil {
				return false, err
			}
			elements = true
		}
	}
	return elements, nil
}

func (w *xmlWriter) repeated(name string, value any, depth int) error {
	list, ok := value.([]any)
	if !ok {
		list = []any{value}
	}
	for _, one := range list {
		w.breakLine(depth)
		if err := w.element(name, one, depth); err != nil {
			return err
		}
	}
	return nil
}

func (w *xmlWriter) escape(text string) { _ = xml.EscapeText(&w.out, []byte(text)) } // a buffer takes everything

// xmlText is a value that is no object as text.
func xmlText(name string, value any) (string, error) {
	switch value := value.(type) {
	case nil:
		return "", nil
	case string:
		return value, nil
	case []byte:
		return string(value), nil
	case float64:
		return strconv.FormatFloat(value, 'f', -1, 64), nil
	case map[string]any, []any:
		return "", fmt.Errorf("%s: want a text, a number or a truth value", name)
	}
	return fmt.Sprint(value), nil
}
