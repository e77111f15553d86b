package dom

import (
	"slices"
	"strings"
)

// Declaration starts every document that is written.
const Declaration = `<?xml version="1.0" encoding="UTF-8"?>` + "\n"

// Extract returns an element as a document. It is the source text of the element, with the namespace declarations that it inherits.
func (d *Document) Extract(element Node) []byte {
	r, inherited := d.nodes[element], d.inherited(element)
	out := make([]byte, 0, len(Declaration)+len(inherited)+int(r.stop-r.start))
	out = append(out, Declaration...)
	out = append(out, d.text[r.start:d.afterName(element)]...)
	out = append(out, inherited...)
	return d.appendSource(out, element, span{d.afterName(element), r.stop})
}

// inherited returns the namespace declarations that an element inherits, as attributes.
func (d *Document) inherited(element Node) (out []byte) {
	for _, declaration := range d.Namespaces(element) {
		if d.Parent(declaration) != element && d.Value(declaration) != "" {
			out = d.appendAttribute(out, declaration)
		}
	}
	return out
}

// WithoutDTD returns the document in UTF-8, without its XML and document type declarations, so that another parser finds nothing to load
// or expand. Attribute defaults are written out, and elements keep their line numbers.
func (d *Document) WithoutDTD() []byte {
	out := make([]byte, 0, len(d.text))
	at := int32(0)
	for _, removed := range []span{{0, d.prolog}, d.doctype} {
		if removed.stop > 0 {
			out = append(out, d.text[at:removed.start]...)
			out = d.appendLineBreaks(out, removed)
			at = removed.stop
		}
	}
	return d.appendSource(out, Root, span{at, int32(len(d.text))})
}

// WithIdentifiers is like WithoutDTD, but keeps the declarations that id() and unparsed-entity-uri() need.
func (d *Document) WithIdentifiers() []byte {
	if d.identifiers == nil {
		return d.WithoutDTD()
	}
	return slices.Concat([]byte("<!DOCTYPE document ["), d.identifiers, []byte("]>"), d.WithoutDTD())
}

func (d *Document) afterName(element Node) int32 {
	return d.nodes[element].start + int32(len("<")+len(d.Name(element).Qualified))
}

func (d *Document) appendAttribute(out []byte, n Node) []byte {
	out = append(append(append(out, ' '), d.Name(n).Qualified...), `="`...)
	return append(AppendEscaped(out, d.Value(n)), '"')
}

func (d *Document) appendLineBreaks(out []byte, of span) []byte {
	return append(out, slices.Repeat([]byte{'\n'}, strings.Count(d.text[of.start:of.stop], "\n"))...)
}

// appendSource copies a range of the source, and writes out what the DTD does to the attributes of the elements in a subtree.
func (d *Document) appendSource(out []byte, subtree Node, source span) []byte {
	at := source.start
	for n := subtree; d.hasAttributeLists && n < d.End(subtree); n++ {
		switch r := d.nodes[n]; {
		case r.kind == Element:
			out = append(out, d.text[at:d.afterName(n)]...)
			at = d.afterName(n)
			for a := range d.Attributes(n) {
				if d.nodes[a].flags&defaulted != 0 {
					out = d.appendAttribute(out, a)
				}
			}
		case r.flags&(tokenized|defaulted) == tokenized:
			out = AppendEscaped(append(out, d.text[at:r.start]...), d.Value(n))
			at = r.stop + 1
			out = d.appendLineBreaks(append(out, d.text[r.stop]), r.span) // after the closing quote
		}
	}
	return append(out, d.text[at:source.stop]...)
}

// Element returns an element like Extract, without the XML declaration.
func (d *Document) Element(element Node) []byte { return d.Extract(element)[len(Declaration):] }

// Insert returns the document in UTF-8, with markup added as the last content of an element.
func (d *Document) Insert(element Node, markup []byte) []byte {
	r := d.nodes[element]
	source := d.text[r.start:r.stop]
	before, after := source[:strings.LastIndex(source, "<")], source[strings.LastIndex(source, "<"):]
	if open, empty := strings.CutSuffix(source, "/>"); empty {
		before, after = open+">", "</"+d.Name(element).Qualified+">"
	}
	return slices.Concat([]byte(Declaration+strings.TrimLeft(d.text[d.prolog:r.start], "\r\n")+before), markup, []byte(after+d.text[r.stop:]))
}
