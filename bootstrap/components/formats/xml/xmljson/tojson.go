package xmljson

import (
	"cmp"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/dom"
)

// ToJSON returns a document as JSON text, with the keys in document order. Text takes far less memory than maps would.
func ToJSON(doc *dom.Document, options Options) ([]byte, error) {
	e := &encoder{Options: options, doc: doc, out: make([]byte, 0, doc.Size()), first: map[string]dom.Node{}}
	if options.Form == Ordered {
		e.orderedDocument()
		return e.out, nil
	}
	err := e.simpleElement(dom.Root, false)
	return e.out, err
}

type encoder struct {
	Options
	doc *dom.Document
	out []byte
	// first has for each name the first child with it, in the last element that had such a child.
	first map[string]dom.Node
}

// separate writes a comma, unless an object or a list has just been opened.
func (e *encoder) separate() {
	if last := e.out[len(e.out)-1]; last != '{' && last != '[' {
		e.out = append(e.out, ',')
	}
}

func (e *encoder) key(mark, name string) {
	e.separate()
	e.out = append(append(append(append(e.out, '"'), mark...), name...), `":`...) // names need no escaping
}

func (e *encoder) text(text string) {
	e.out = append(e.out, '"')
	for i := range len(text) {
		switch c := text[i]; c {
		case '"', '\\':
			e.out = append(e.out, '\\', c)
		case '\n':
			e.out = append(e.out, `\n`...)
		case '\r':
			e.out = append(e.out, `\r`...)
		case '\t':
			e.out = append(e.out, `\t`...)
		default: // XML has no other control characters
			e.out = append(e.out, c)
		}
	}
	e.out = append(e.out, '"')
}

// value writes a text, cast if that is asked for. Only the ordered form has to keep white space around a number.
func (e *encoder) value(text string) {
	if e.Cast {
		literal := text
		if e.Form != Ordered {
			literal = strings.TrimFunc(text, dom.IsSpace)
		}
		if e.CastAll && (isLiteral(text) || isJSONNumber(literal)) || !e.CastAll && isLiteral(literal) {
			e.out = append(e.out, literal...)
			return
		}
	}
	e.text(text)
}

// openObject starts the object of an element.
func (e *encoder) openObject(element dom.Node) {
	e.out = append(e.out, '{')
	for a := range e.doc.Attributes(element) {
		e.key(attributeMark, e.doc.Name(a).Qualified)
		e.value(e.doc.Value(a))
	}
}

// leaf writes an element that has only attributes and text.
func (e *encoder) leaf(element dom.Node) {
	text := e.doc.Value(element)
	if element+1 == e.doc.End(element) || e.doc.IsChild(element+1) {
		e.value(text)
		return
	}
	if e.openObject(element); text != "" {
		e.key("", textKey)
		e.value(text)
	}
	e.out = append(e.out, '}')
}

func (e *encoder) orderedDocument() {
	nodes := slices.Collect(e.doc.Children(dom.Root))
	root := slices.IndexFunc(nodes, func(n dom.Node) bool { return e.doc.Kind(n) == dom.Element })
	e.out = append(e.out, '{')
	e.orderedList(beforeKey, nodes[:root])
	e.orderedNode(nodes[root])
	e.orderedList(afterKey, nodes[root+1:])
	e.out = append(e.out, '}')
}

func (e *encoder) orderedList(key string, nodes []dom.Node) {
	if len(nodes) == 0 {
		return
	}
	e.key("", key)
	e.out = append(e.out, '[')
	for _, n := range nodes {
		e.separate()
		e.out = append(e.out, '{')
		e.orderedNode(n)
		e.out = append(e.out, '}')
	}
	e.out = append(e.out, ']')
}

// orderedNode writes the key and the value of a node.
func (e *encoder) orderedNode(n dom.Node) {
	switch name := e.doc.Name(n).Qualified; e.doc.Kind(n) {
	case dom.Text:
		e.key("", textKey)
		e.text(e.doc.Value(n))
	case dom.Comment:
		e.key("", commentKey)
		e.text(e.doc.Value(n))
	case dom.ProcessingInstruction:
		if data := e.doc.Value(n); data != "" {
			name += " " + data
		}
		e.key("", instructionKey)
		e.text(name)
	default:
		e.key("", name)
		children := slices.Collect(e.doc.Children(n))
		if len(children) == 0 || len(children) == 1 && e.doc.Kind(children[0]) == dom.Text {
			e.leaf(n)
			return
		}
		e.openObject(n)
		e.orderedList(childrenKey, children)
		e.out = append(e.out, '}')
	}
}

// simpleElement writes the value of an element or of the document. preserve is set inside xml:space="preserve".
func (e *encoder) simpleElement(element dom.Node, preserve bool) error {
	children, err := e.groupChildren(element)
	if err != nil {
		return err
	}
	if len(children) == 0 {
		e.leaf(element)
		return nil
	}
	if space, found := e.doc.Attribute(element, "xml:space"); found {
		preserve = space == "preserve"
	}
	text, err := e.textBesideChildren(element, preserve)
	if err != nil {
		return err
	}
	if e.openObject(element); text != "" {
		e.key("", textKey)
		e.value(text)
	}
	for len(children) > 0 {
		name := e.doc.Name(children[0]).Qualified
		count := 1
		for count < len(children) && e.doc.Name(children[count]).Qualified == name {
			count++
		}
		if err := e.simpleGroup(name, children[:count], preserve); err != nil {
			return err
		}
		children = children[count:]
	}
	e.out = append(e.out, '}')
	return nil
}

// simpleGroup writes the key and the value for the siblings with one name.
func (e *encoder) simpleGroup(name string, elements []dom.Node, preserve bool) error {
	e.key("", name)
	if len(elements) == 1 && !slices.Contains(e.Lists, name) {
		return e.simpleElement(elements[0], preserve)
	}
	e.out = append(e.out, '[')
	for _, element := range elements {
		e.separate()
		if err := e.simpleElement(element, preserve); err != nil {
			return err
		}
	}
	e.out = append(e.out, ']')
	return nil
}

// groupChildren returns the child elements, those with the same name next to each other.
func (e *encoder) groupChildren(element dom.Node) (children []dom.Node, err error) {
	previous, alternate := "", false
	for child := range e.doc.Children(element) {
		if e.doc.Kind(child) != dom.Element {
			continue
		}
		children = append(children, child)
		name := e.doc.Name(child).Qualified
		switch first, known := e.first[name]; {
		case !known || e.doc.Parent(first) != element:
			e.first[name] = child
		case name != previous && !alternate && e.Form != Lossy && (e.Form != Auto || !e.alternateRegularly(element)):
			return nil, e.doc.Errorf(child, "<%.80s> occurs again after <%.80s>, and the simple form would lose that order; set form: %s to keep it, or form: %s to group them",
				name, previous, Ordered, Lossy)
		case name != previous:
			alternate = true
		}
		previous = name
	}
	if alternate {
		slices.SortStableFunc(children, func(a, b dom.Node) int {
			return cmp.Compare(e.first[e.doc.Name(a).Qualified], e.first[e.doc.Name(b).Qualified])
		})
	}
	return children, nil
}

// alternateRegularly reports whether the names that repeat among the children do so in complete rounds, as in a, b, a, b or a, x, a. The
// items of their lists then belong together by index.
func (e *encoder) alternateRegularly(element dom.Node) bool {
	var names []string
	counts := map[string]int{}
	for child := range e.doc.Children(element) {
		if name := e.doc.Name(child).Qualified; e.doc.Kind(child) == dom.Element {
			names = append(names, name)
			counts[name]++
		}
	}
	names = slices.DeleteFunc(names, func(name string) bool { return counts[name] == 1 })
	round := 1 + slices.Index(names[1:], names[0])
	uneven := slices.ContainsFunc(names, func(name string) bool { return counts[name]*round != len(names) })
	return !uneven && slices.Equal(names[round:], names[:len(names)-round])
}

// textBesideChildren returns the text of an element that has child elements, without the indentation. The simple form can hold only text
// that precedes all of them.
func (e *encoder) textBesideChildren(element dom.Node, preserve bool) (string, error) {
	var all strings.Builder
	var afterElement, garbled bool
	for child := range e.doc.Children(element) {
		if kind := e.doc.Kind(child); kind != dom.Text {
			afterElement = afterElement || kind == dom.Element
			continue
		}
		text := e.doc.Value(child)
		trimmed := strings.TrimFunc(text, dom.IsSpace)
		blank := trimmed == ""
		// White space without a line break is not indentation if it separates text from an element, as in "Pay <b>".
		trailing := text[len(strings.TrimRightFunc(text, dom.IsSpace)):]
		separates := (!blank || all.Len() > 0) && trailing != "" && !strings.Contains(trailing, "\n")
		garbled = garbled || afterElement && !blank || separates || preserve && (afterElement || trimmed != text)
		if !blank || all.Len() > 0 {
			all.WriteString(text)
		}
	}
	if garbled && e.Form != Lossy {
		return "", e.doc.Errorf(element, "<%.80s> mixes text and elements, which the simple form cannot hold; set form: %s to keep them, or form: %s to join the text",
			e.doc.Name(element).Qualified, Ordered, Lossy)
	}
	return strings.TrimFunc(all.String(), dom.IsSpace), nil
}
