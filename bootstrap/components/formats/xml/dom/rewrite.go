package dom

import (
	"cmp"
	"html"
	"slices"
	"strings"
)

// Rewrite is like Extract, but spells the markup in one way: with end tags, double quotes, LF, and references only for special characters.
func (d *Document) Rewrite(element Node) []byte {
	return d.appendRewritten([]byte(Declaration), element, d.inherited(element))
}

func (d *Document) appendRewritten(out []byte, element Node, inherited []byte) []byte {
	name := d.Name(element).Qualified
	out = append(append(out, "<"+name...), inherited...)
	asWritten := func(a, b Node) int { return cmp.Compare(d.nodes[a].start, d.nodes[b].start) }
	for _, a := range slices.SortedFunc(d.Attributes(element), asWritten) {
		out = d.appendAttribute(out, a)
	}
	out = append(out, '>')
	for child := range d.Children(element) {
		switch r := d.nodes[child]; r.kind {
		case Element:
			out = d.appendRewritten(out, child, nil)
		case Comment:
			out = append(out, "<!--"+d.text[r.start:r.stop]+"-->"...)
		case ProcessingInstruction:
			out = append(out, "<?"+strings.TrimSpace(d.Name(child).Qualified+" "+d.Value(child))+"?>"...)
		default:
			out = appendRewrittenText(out, d.text[r.start:r.stop])
		}
	}
	return append(out, "</"+name+">"...)
}

// appendRewrittenText keeps the CDATA sections in the source of a text node.
func appendRewrittenText(out []byte, source string) []byte {
	for {
		text, rest, found := strings.Cut(source, cdataStart)
		out = append(out, strings.ReplaceAll(html.EscapeString(unescape(text, Text)), "\r", "&#xD;")...)
		if !found {
			return out
		}
		text, source, _ = strings.Cut(rest, cdataEnd)
		out = append(out, cdataStart+unescape(cdataStart+text, Text)+cdataEnd...)
	}
}
