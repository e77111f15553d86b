package xpath

import "github.com/understudy-ha/understudy/bootstrap/components/formats/xml/dom"

// Node is a node of a result. Nodes sort in document order.
//
// The upper half is a dom.Node. The lower half is 0, except in a namespace node, which the tree does not store: there the upper half is
// the element, and the lower half is the declaration, or implicitXML.
type Node uint64

// implicitXML stands for the declaration of the prefix xml. No real one has this number, because it follows Root and an element.
const implicitXML dom.Node = 1

func treeNode(n dom.Node) Node { return Node(n) << 32 }

func namespaceNode(element, declaration dom.Node) Node { return treeNode(element) | Node(declaration) }

func (n Node) tree() dom.Node { return dom.Node(n >> 32) }

func (n Node) declaration() dom.Node { return dom.Node(uint32(n)) }

func (n Node) kind(doc *dom.Document) dom.Kind {
	if n.declaration() != 0 {
		return dom.NamespaceDeclaration
	}
	return doc.Kind(n.tree())
}

func (n Node) name(doc *dom.Document) dom.Name {
	switch n.declaration() {
	case 0:
		return doc.Name(n.tree())
	case implicitXML:
		return dom.Name{Qualified: "xml"}
	}
	prefix, _ := dom.DeclaredPrefix(doc.Name(n.declaration()).Qualified)
	return dom.Name{Qualified: prefix}
}

// Element returns the node of the tree, if n is an element.
func (n Node) Element(doc *dom.Document) (element dom.Node, is bool) {
	return n.tree(), n.kind(doc) == dom.Element
}

// Value returns the string value of a node.
func (n Node) Value(doc *dom.Document) string {
	switch n.declaration() {
	case 0:
		return doc.Value(n.tree())
	case implicitXML:
		return dom.XMLNamespace
	}
	return doc.Value(n.declaration())
}
