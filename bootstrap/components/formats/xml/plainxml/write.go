package plainxml

import (
	"errors"
	"fmt"
	"unicode"
	"unicode/utf8"

	"github.com/understudy-ha/understudy/bootstrap/adapter/budget"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/jsontree"
	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/dom"
)

// FromJSON returns a JSON object as an element with the name root. The items of an array become its children array-item.
func FromJSON(text []byte, root string) ([]byte, error) {
	document, err := jsontree.Parse(text)
	if err != nil {
		return nil, err
	}
	switch array := document.(type) {
	case *jsontree.Object:
	case *jsontree.Array:
		object := &jsontree.Object{}
		object.Set("array-item", array)
		document = object
	default:
		return nil, errors.New("the JSON is neither an array nor an object")
	}
	orderKeys(document)
	var w writer
	w.element(root, document)
	return w.out, w.err
}

// writer keeps its first error, and then writes no more elements.
type writer struct {
	out []byte
	err error
}

func (w *writer) element(name string, value any) {
	if w.err == nil {
		w.err = budget.CheckSize(int64(len(w.out)))
	}
	if w.err == nil && (name == "" || dom.QNameLength(name) != len(name)) {
		w.err = fmt.Errorf("the key %.100q is not a valid name of an XML element; rename it first", name)
	}
	if w.err != nil {
		return
	}
	if value == "" {
		w.out = fmt.Appendf(w.out, "<%s/>", name)
		return
	}
	w.out = fmt.Appendf(w.out, "<%s>", name)
	switch value := value.(type) {
	case *jsontree.Object:
		for i, child := range jsontree.Children(value) {
			w.field(value.Keys()[i], child)
		}
	case *jsontree.Array: // an item of another array
		w.innerItems(value)
	default:
		w.text(jsontree.Text(value))
	}
	w.out = fmt.Appendf(w.out, "</%s>", name)
}

// innerItems writes the items of an array that has no key. Arrays within it are flattened.
func (w *writer) innerItems(array *jsontree.Array) {
	for _, item := range array.Items {
		if inner, is := item.(*jsontree.Array); is {
			w.innerItems(inner)
		} else {
			w.element("array", item)
		}
	}
}

func (w *writer) field(key string, value any) {
	items := []any{value}
	if array, is := value.(*jsontree.Array); is {
		items = array.Items
	}
	for i, item := range items {
		if key != textKey {
			w.element(key, item)
			continue
		}
		if i > 0 {
			w.out = append(w.out, '\n')
		}
		w.text(asText(item))
	}
}

var escapes = map[rune]string{'&': "&amp;", '<': "&lt;", '>': "&gt;", '"': "&quot;", '\'': "&apos;"}

func (w *writer) text(text string) {
	if at := dom.IndexIllegal(text); at >= 0 && w.err == nil {
		r, _ := utf8.DecodeRuneInString(text[at:])
		w.err = fmt.Errorf("XML cannot contain the character %U", r)
	}
	for _, r := range text {
		switch escape, special := escapes[r]; {
		case special:
			w.out = append(w.out, escape...)
		case unicode.IsControl(r):
			w.out = fmt.Appendf(w.out, "&#x%x;", r)
		default:
			w.out = utf8.AppendRune(w.out, r)
		}
	}
}
