package xpath

import (
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/dom"
)

type axis uint8

const (
	child axis = iota
	attribute
	namespace
	// declaration has the xmlns attributes, which are not on the attribute axis. It has no name: @xmlns selects it.
	declaration
	self
	descendant
	descendantOrSelf
	following
	followingSibling
	parent
	ancestor
	ancestorOrSelf
	preceding
	precedingSibling
)

func axisNamed(name string) (a axis, known bool) {
	index := slices.Index([]string{
		child: "child", attribute: "attribute", namespace: "namespace", self: "self", descendant: "descendant",
		descendantOrSelf: "descendant-or-self", following: "following", followingSibling: "following-sibling", parent: "parent",
		ancestor: "ancestor", ancestorOrSelf: "ancestor-or-self", preceding: "preceding", precedingSibling: "preceding-sibling",
	}, name)
	return axis(max(index, 0)), index >= 0
}

// overlaps reports whether the axis can reach one node from two different nodes.
func (a axis) overlaps() bool { return a > self }

// principalKind is the kind of node that a name test matches on the axis.
func (a axis) principalKind() dom.Kind {
	switch a {
	case attribute:
		return dom.Attribute
	case namespace, declaration:
		return dom.NamespaceDeclaration
	default:
		return dom.Element
	}
}

// walk visits the nodes of an axis, the nearest first, until visit returns false.
func (e *evaluation) walk(a axis, from Node, visit func(Node) bool) {
	if (a == self || a == descendantOrSelf || a == ancestorOrSelf) && (!e.spend(1) || !visit(from)) {
		return
	}
	doc, n := e.doc, from.tree()
	// offer visits a node if it is on the axis, and reports whether to continue.
	offer := func(n dom.Node, onAxis bool) bool { return e.spend(1) && (!onAxis || visit(treeNode(n))) }
	up, end, hasSiblings := doc.Parent(n), doc.End(n), n != dom.Root && doc.IsChild(n)
	if from.declaration() != 0 { // a namespace node is a leaf below n
		up, end, hasSiblings = n, n+1, false
	}
	switch a {
	case self:
	case child:
		for next := n + 1; next < end && offer(next, doc.IsChild(next)); {
			next = doc.End(next)
		}
	case attribute, declaration:
		for next := n + 1; next < end && !doc.IsChild(next) && offer(next, doc.Kind(next) == a.principalKind()); {
			next++
		}
	case namespace:
		e.walkNamespaces(from, visit)
	case descendant, descendantOrSelf:
		for next := n + 1; next < end && offer(next, doc.IsChild(next)); {
			next++
		}
	case following:
		for next := end; next < doc.End(dom.Root) && offer(next, doc.IsChild(next)); {
			next++
		}
	case followingSibling:
		for next := end; hasSiblings && next < doc.End(up) && offer(next, true); {
			next = doc.End(next)
		}
	case parent, ancestor, ancestorOrSelf:
		for up != dom.None && offer(up, true) && a != parent {
			up = doc.Parent(up)
		}
	case preceding:
		for next := n - 1; next > dom.Root && offer(next, doc.IsChild(next) && doc.End(next) <= n); {
			next--
		}
	case precedingSibling:
		// The node before a sibling is the previous sibling or lies inside it.
		for next := n - 1; hasSiblings && next > up && offer(next, doc.Parent(next) == up && doc.IsChild(next)); {
			if doc.Parent(next) == up {
				next--
			} else {
				next = doc.Parent(next)
			}
		}
	}
}

func (e *evaluation) walkNamespaces(from Node, visit func(Node) bool) {
	element, is := from.Element(e.doc)
	if !is || !e.spend(1) || !visit(namespaceNode(element, implicitXML)) {
		return
	}
	inScope := e.doc.Namespaces(element)
	e.spend(len(inScope))
	slices.Sort(inScope)
	for _, n := range inScope {
		if e.value(treeNode(n)) == "" || e.doc.Name(n).Qualified == "xmlns:xml" {
			continue
		}
		if !visit(namespaceNode(element, n)) {
			return
		}
	}
}
