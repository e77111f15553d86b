package plainxml

import (
	"bytes"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/jsontree"
)

// maxDepth is the deepest nesting of elements that is read.
const maxDepth = 500

// attributeMemory is for the token, the key and the value.
const attributeMemory = 4 * budget.ValueMemory

// ToJSON returns the root element of a document in UTF-8 as a JSON object. It must have the name root.
//
// It does not use package dom, because a CDATA section must stay apart from the text around it: it is neither trimmed nor converted.
func ToJSON(text []byte, root string) ([]byte, error) {
	text = bytes.TrimPrefix(text, []byte("\ufeff"))
	if !utf8.Valid(text) {
		return nil, errors.New("the XML is not UTF-8; convert it with the service charset")
	}
	r := reader{Decoder: xml.NewDecoder(bytes.NewReader(text)), source: text, memory: jsontree.MemoryFor(text)}
	// The decoder reads all attributes of an element at once, so they are counted in advance.
	*r.memory += jsontree.Memory(attributeMemory * bytes.Count(text, []byte("=")))
	if err := r.memory.Add(true); err != nil {
		return nil, err
	}
	r.CharsetReader = func(_ string, input io.Reader) (io.Reader, error) { return input, nil }
	document := &jsontree.Object{}
	if _, err := r.children(document, "", 0); err != nil {
		return nil, fmt.Errorf("cannot read the XML: %w", err)
	}
	value, _ := document.Get(root)
	if _, is := value.(*jsontree.Object); !is || len(document.Keys()) > 1 {
		return nil, fmt.Errorf("the XML must be one element <%s> with child elements or attributes", root)
	}
	orderKeys(value)
	return []byte(asText(value)), nil
}

type reader struct {
	*xml.Decoder
	source []byte
	memory *jsontree.Memory
}

// children reads up to the end of the element parent, or of the document if that is "". selfClosed reports a tag such as <a/>.
func (r reader) children(into *jsontree.Object, parent string, depth int) (selfClosed bool, err error) {
	for depth <= maxDepth {
		start := r.InputOffset()
		token, err := r.RawToken()
		switch {
		case errors.Is(err, io.EOF) && parent == "":
			return false, nil
		case errors.Is(err, io.EOF):
			return false, fmt.Errorf("<%.100s> is not closed", parent)
		case err != nil:
			return false, err
		}
		switch t := token.(type) {
		case xml.StartElement:
			if err := r.element(into, t, depth+1); err != nil {
				return false, err
			}
		case xml.EndElement:
			if name := qualified(t.Name); name != parent {
				line, _ := r.InputPos()
				return false, fmt.Errorf("line %d: unexpected </%.100s>", line, name)
			}
			return r.InputOffset() == start, nil
		case xml.CharData:
			addText(into, string(r.source[start:r.InputOffset()]))
			if len(bytes.TrimSpace(t)) == 0 {
				continue
			}
			if err := r.memory.Add(false); err != nil {
				return false, err
			}
		}
	}
	return false, fmt.Errorf("elements are nested more than %d deep", maxDepth)
}

func (r reader) element(into *jsontree.Object, start xml.StartElement, depth int) error {
	name, object := qualified(start.Name), &jsontree.Object{}
	for _, a := range start.Attr {
		accumulate(object, qualified(a.Name), typed(a.Value))
	}
	selfClosed, err := r.children(object, name, depth)
	if err != nil {
		return err
	}
	isObject := false
	switch text, hasText := object.Get(textKey); {
	case len(object.Keys()) == 0:
		accumulate(into, name, "")
	case len(object.Keys()) == 1 && hasText && !selfClosed:
		accumulate(into, name, text)
	default:
		accumulate(into, name, object)
		isObject = true
	}
	return r.memory.Add(isObject)
}

func qualified(name xml.Name) string {
	if name.Space == "" {
		return name.Local
	}
	return name.Space + ":" + name.Local
}

// addText adds character data as it stands in the source, because the decoder would change its line endings.
func addText(into *jsontree.Object, source string) {
	if section, is := strings.CutPrefix(source, "<![CDATA["); is {
		if section = strings.TrimSuffix(section, "]]>"); section != "" {
			accumulate(into, textKey, section)
		}
		return
	}
	text := strings.TrimLeftFunc(source, func(r rune) bool { return unicode.IsSpace(r) && !strings.ContainsRune("\u0085\u00a0\u2007\u202f", r) })
	if text = strings.Trim(reference.ReplaceAllStringFunc(text, unescape), " \t\r\n"); text != "" {
		accumulate(into, textKey, typed(text))
	}
}

var reference = regexp.MustCompile(`&[^;]+;`)

// unescape returns the character of a reference that the decoder has accepted.
func unescape(text string) string {
	for r, escape := range escapes {
		if escape == text {
			return string(r)
		}
	}
	digits, base := strings.Trim(text, "&#;"), 10
	if hex, is := strings.CutPrefix(digits, "x"); is {
		digits, base = hex, 16
	}
	code, _ := strconv.ParseInt(digits, base, 32)
	return string(rune(code))
}

var number = regexp.MustCompile(`^-?(0|[1-9]\d*)(\.\d+)?([eE][-+]?\d{1,9})?$`)

// typed converts a text that is a boolean, null or a JSON number.
func typed(text string) any {
	switch {
	case strings.EqualFold(text, "true"), strings.EqualFold(text, "false"):
		return strings.EqualFold(text, "true")
	case strings.EqualFold(text, "null"):
		return nil
	case number.MatchString(text):
		return json.Number(text)
	}
	return text
}

// accumulate sets a key, which becomes an array with its second value, or if its first value is an array.
func accumulate(object *jsontree.Object, key string, value any) {
	before, found := object.Get(key)
	_, isArray := value.(*jsontree.Array)
	switch array, collects := before.(*jsontree.Array); {
	case collects:
		array.Items = append(array.Items, value)
	case found:
		object.Set(key, &jsontree.Array{Items: []any{before, value}})
	case isArray:
		object.Set(key, &jsontree.Array{Items: []any{value}})
	default:
		object.Set(key, value)
	}
}
