package dom

import (
	"cmp"
	"slices"
)

// Editor collects changes to the source of a document without a DTD. Elements keep their line numbers.
type Editor struct {
	doc   *Document
	edits []edit
}

type edit struct {
	span
	text string
}

// Edit returns an Editor without changes. The document itself never changes.
func (d *Document) Edit() *Editor { return &Editor{doc: d} }

func (e *Editor) insert(at int32, markup string) {
	e.edits = append(e.edits, edit{span{at, at}, markup})
}

// SetAttribute adds or replaces an attribute.
func (e *Editor) SetAttribute(element Node, name, value string) {
	quoted := `"` + string(AppendEscaped(nil, value)) + `"`
	for a := range e.doc.Attributes(element) {
		if old := e.doc.nodes[a].span; e.doc.Name(a).Qualified == name {
			withQuotes := span{old.start - 1, old.stop + 1}
			e.edits = append(e.edits, edit{withQuotes, string(e.doc.appendLineBreaks([]byte(quoted), old))})
			return
		}
	}
	e.insert(e.doc.afterName(element), " "+name+"="+quoted)
}

// Wrap puts markup around an element. Call it in document order.
func (e *Editor) Wrap(element Node, before, after string) {
	e.insert(e.doc.nodes[element].start, before)
	e.insert(e.doc.nodes[element].stop, after)
}

// Prepend puts markup before the first child element, if there is one.
func (e *Editor) Prepend(element Node, markup string) {
	for child := range e.doc.Children(element) {
		if e.doc.Kind(child) == Element {
			e.insert(e.doc.nodes[child].start, markup)
			return
		}
	}
}

// Bytes returns the changed document in UTF-8, without an XML declaration. Of two changes to one attribute, the first applies.
func (e *Editor) Bytes() (out []byte) {
	slices.SortStableFunc(e.edits, func(a, b edit) int { return cmp.Compare(a.start, b.start) })
	at := e.doc.prolog
	for _, change := range e.edits {
		if change.start >= at {
			out, at = append(append(out, e.doc.text[at:change.start]...), change.text...), change.stop
		}
	}
	return append(out, e.doc.text[at:]...)
}
