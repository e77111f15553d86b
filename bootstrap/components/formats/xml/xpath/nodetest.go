package xpath

import (
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/dom"
)

// nodeType returns the kind that a test such as text() selects. For node(), which selects all, it is dom.DocumentNode.
func nodeType(name string) (kind dom.Kind, is bool) {
	switch name {
	case "text":
		return dom.Text, true
	case "comment":
		return dom.Comment, true
	case "processing-instruction":
		return dom.ProcessingInstruction, true
	}
	return dom.DocumentNode, name == "node"
}

// nodeTest parses a name test or a node type test. It returns nil for node().
func (p *parser) nodeTest(principal dom.Kind) func(*dom.Document, Node) bool {
	kind, matchesName := principal, func(dom.Name) bool { return true }
	if typeName := p.nameBefore("(", dom.QNameLength); typeName != "" {
		var known bool
		if kind, known = nodeType(typeName); !known {
			p.failf("%s() cannot be a step of a path; give it the path as an argument", typeName)
			return nil
		}
		p.advance(len(typeName))
		if p.expect("("); kind == dom.ProcessingInstruction {
			if target, found := p.literal(); found {
				matchesName = func(n dom.Name) bool { return n.Qualified == target }
			}
		}
		if p.expect(")"); kind == dom.DocumentNode {
			return nil
		}
	} else if !p.accept("*") {
		matchesName = p.nameTest(principal)
	}
	return func(doc *dom.Document, n Node) bool { return n.kind(doc) == kind && matchesName(n.name(doc)) }
}

// nameTest parses name, prefix:name or prefix:*.
func (p *parser) nameTest(principal dom.Kind) func(dom.Name) bool {
	length := dom.QNameLength(p.rest)
	if length == 0 {
		p.unexpected("a path or a value")
		return nil
	}
	if strings.HasPrefix(p.rest[length:], ":*") {
		length += len(":*")
	}
	name := dom.Name{Qualified: p.advance(length)}
	prefix, local := name.Prefix(), name.Local()
	uri, bound := p.namespaces[prefix]
	switch {
	case prefix == "" && !bound && principal == dom.Element && p.anyPrefix:
		return func(n dom.Name) bool { return n.Local() == local }
	case prefix == "" && (!bound || principal != dom.Element):
		return func(n dom.Name) bool { return n.Qualified == local }
	case prefix == "xml":
		uri = dom.XMLNamespace
	case !bound:
		p.failf("the prefix %s is not defined; add it to namespaces", prefix)
	}
	return func(n dom.Name) bool { return (local == "*" || n.Local() == local) && n.Namespace == uri }
}
