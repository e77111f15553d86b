// Package dom parses XML 1.0 into a compact, read-only tree.
//
// It does not use encoding/xml, which does not normalise attribute values, accepts duplicate attributes and ignores attribute defaults.
// Nodes refer to the source text instead of copying it, so a tree takes 24 bytes a node, and an element can be extracted as it was
// written. The parser reads nothing but its input, and expands no entity that a document declares.
package dom

import (
	"fmt"
	"iter"
	"strings"
)

// MaxDepth is how deep elements may be nested. It bounds the stack of everything that walks a tree.
const MaxDepth = 1000

// XMLNamespace is bound to the prefix xml in every document.
const XMLNamespace = "http://www.w3.org/XML/1998/namespace"

// Kind is the type of a node.
type Kind uint8

// The kinds of nodes. Adjacent character data and CDATA sections are one Text node.
const (
	DocumentNode Kind = iota
	Element
	Text
	Comment
	ProcessingInstruction
	Attribute
	// NamespaceDeclaration is an xmlns attribute.
	NamespaceDeclaration
)

// Node identifies a node of a Document. Nodes are numbered in document order: an element is followed by its namespace declarations, its
// attributes and its children.
type Node int32

const (
	// Root is the document node, the parent of the root element.
	Root Node = 0
	// None is the parent of Root.
	None Node = -1
)

// Name is the name of an element or attribute, or the target of a processing instruction.
type Name struct {
	// Qualified is the name as written, with its prefix.
	Qualified string
	// Namespace is "" for a name in no namespace.
	Namespace string
}

// Prefix returns the part before the colon, or "".
func (n Name) Prefix() string { return n.Qualified[:max(strings.IndexByte(n.Qualified, ':'), 0)] }

// Local returns the name without its prefix.
func (n Name) Local() string { return n.Qualified[strings.IndexByte(n.Qualified, ':')+1:] }

type flags uint8

const (
	// escaped: the source has references, CDATA sections or white space that must be normalised.
	escaped flags = 1 << iota
	// tokenized: the DTD declares a type for the attribute that collapses spaces.
	tokenized
	// defaulted: the attribute comes from the DTD, where its source range lies.
	defaulted
	// identifier: the attribute has the type ID.
	identifier
)

// span is a range of the source text.
type span struct{ start, stop int32 }

type record struct {
	kind  Kind
	flags flags
	// name is an index of Document.names.
	name   int32
	parent Node
	// end is the first node after the subtree.
	end Node
	// span covers a whole element, or the value of any other node.
	span
}

// Document is a parsed document. It is safe for concurrent use.
type Document struct {
	text  string
	nodes []record
	names []Name
	// prolog is where the text after the XML declaration starts. doctype is empty without a document type declaration.
	prolog  int32
	doctype span
	// hasAttributeLists is set if the DTD can change attributes.
	hasAttributeLists bool
	// identifiers are those of the dtd.
	identifiers []byte
	// unbound is the first element with an undeclared prefix, or Root.
	unbound Node
}

// Kind returns the type of a node.
func (d *Document) Kind(n Node) Kind { return d.nodes[n].kind }

// Name returns the name of a node, which is empty for text and comments.
func (d *Document) Name(n Node) Name { return d.names[d.nodes[n].name] }

// Parent returns the parent of a node. That of an attribute is its element.
func (d *Document) Parent(n Node) Node { return d.nodes[n].parent }

// End returns the first node after n, its attributes and its descendants. End(Root) is the number of nodes.
func (d *Document) End(n Node) Node { return d.nodes[n].end }

// Size returns the length of the document in bytes of UTF-8.
func (d *Document) Size() int { return len(d.text) }

// IsChild reports whether a node is neither an attribute nor a namespace declaration.
func (d *Document) IsChild(n Node) bool { return d.nodes[n].kind < Attribute }

// IsID reports whether an attribute is xml:id, or is declared as an ID.
func (d *Document) IsID(n Node) bool {
	return d.nodes[n].flags&identifier != 0 || d.Name(n).Qualified == "xml:id"
}

// Attributes yields the namespace declarations and the attributes of an element.
func (d *Document) Attributes(n Node) iter.Seq[Node] {
	return func(yield func(Node) bool) {
		for a := n + 1; a < d.End(n) && !d.IsChild(a); a++ {
			if !yield(a) {
				return
			}
		}
	}
}

// Children yields the children of a node.
func (d *Document) Children(n Node) iter.Seq[Node] {
	return func(yield func(Node) bool) {
		for child := n + 1; child < d.End(n); child = d.End(child) {
			if d.IsChild(child) && !yield(child) {
				return
			}
		}
	}
}

// Attribute returns the value of the attribute with a qualified name.
func (d *Document) Attribute(n Node, qualified string) (value string, found bool) {
	for a := range d.Attributes(n) {
		if d.Name(a).Qualified == qualified {
			return d.Value(a), true
		}
	}
	return "", false
}

// Namespaces returns the namespace declarations that are in scope at a node, the innermost first.
func (d *Document) Namespaces(n Node) []Node {
	var declarations []Node
	seen := map[int32]bool{}
	for ; n > Root; n = d.Parent(n) {
		for a := n + 1; a < d.End(n) && d.Kind(a) == NamespaceDeclaration; a++ {
			if name := d.nodes[a].name; !seen[name] {
				seen[name] = true
				declarations = append(declarations, a)
			}
		}
	}
	return declarations
}

// Value returns the string value of a node. That of an element is all the text inside it. The result may share memory with the document.
func (d *Document) Value(n Node) string {
	r := &d.nodes[n]
	if r.kind != Element && r.kind != DocumentNode {
		return decodeValue(d.text[r.start:r.stop], r.kind, r.flags)
	}
	var first string
	var all strings.Builder
	for inner := n + 1; inner < r.end; inner++ {
		switch {
		case d.Kind(inner) != Text:
		case first == "":
			first = d.Value(inner)
		default:
			if all.Len() == 0 {
				all.WriteString(first)
			}
			all.WriteString(d.Value(inner))
		}
	}
	if all.Len() == 0 {
		return first
	}
	return all.String()
}

// Errorf returns an error that starts with the line of a node.
func (d *Document) Errorf(n Node, format string, args ...any) error {
	return errorAt(d.text, int(d.nodes[n].start), format, args...)
}

// CheckPrefixes returns an error if an element has a prefix that is not declared. The parser accepts that, because fragments of larger
// documents often lack the declarations.
func (d *Document) CheckPrefixes() error {
	if d.unbound == Root {
		return nil
	}
	return d.Errorf(d.unbound, "the namespace prefix of <%.80s> is not declared", d.Name(d.unbound).Qualified)
}

func errorAt(text string, offset int, format string, args ...any) error {
	before := text[:offset]
	line := 1 + strings.Count(before, "\n") + strings.Count(before, "\r") - strings.Count(before, "\r\n")
	return fmt.Errorf("line %d: %s", line, fmt.Sprintf(format, args...))
}
