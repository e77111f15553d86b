// Package xpath evaluates XPath 1.0 on the trees of package dom.
//
// An expression is compiled into closures that hold no state, and its types are checked at that time. Tests compare the results with
// those of libxml2. The additions to the standard are the functions in extensions.go, a list of paths as a step, as in a/(b, c), exponents
// in numbers, @xmlns, and the default namespace rule of Compile.
package xpath

import (
	"errors"
	"fmt"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/dom"
)

// maxSteps bounds the work of one evaluation, because a mapping cannot be cancelled. A step is one visited node or a few bytes of text.
const maxSteps = 1 << 30

// Expression is a compiled expression. It is safe for concurrent use.
type Expression struct {
	namespaces map[string]string
	source     string
	root       *expr
	maxSteps   int
	plus       bool
	decimal    bool
}

// WithPlusSign returns the expression for which a text such as +5 is a number, as in XML Schema. In XPath 1.0 it is NaN.
func (x *Expression) WithPlusSign() *Expression {
	lenient := *x
	lenient.plus = true
	return &lenient
}

// IgnoringPrefixes returns the expression in which an element name without a namespace matches that name with any prefix.
func (x *Expression) IgnoringPrefixes() *Expression {
	loose := *x
	loose.root, _ = parse(x.source, x.namespaces, true) // it has been parsed before
	return &loose
}

// Compile parses an expression. namespaces binds its prefixes.
//
// An element name without a prefix matches the elements that are written without one, in any default namespace. If namespaces has the
// key "", it matches the elements of that namespace instead; {"": ""} gives the rule of XPath 1.0.
func Compile(source string, namespaces map[string]string) (*Expression, error) {
	root, err := parse(source, namespaces, false)
	if err != nil {
		return nil, fmt.Errorf("XPath %.200s: %w", source, err)
	}
	return &Expression{source: source, namespaces: namespaces, root: root, maxSteps: maxSteps}, nil
}

// String returns the source of the expression.
func (x *Expression) String() string { return x.source }

// SelectsNodes reports whether the result is a node-set.
func (x *Expression) SelectsNodes() bool { return x.root.nodes != nil }

// IsNumber reports whether the result is a number.
func (x *Expression) IsNumber() bool { return x.root.nodes == nil && x.root.number != nil }

// Evaluate returns a []Node, a float64, a string or a bool. The context node is the document node.
func (x *Expression) Evaluate(doc *dom.Document) (any, error) {
	c := focus{evaluation: &evaluation{doc: doc, remaining: x.maxSteps, plus: x.plus, decimal: x.decimal}, node: treeNode(dom.Root), position: 1, size: 1}
	var result any
	switch root := x.root; {
	case root.nodes != nil:
		result = root.nodes(c)
	case root.number != nil:
		result = root.number(c)
	case root.text != nil:
		result = root.text(c)
	default:
		result = root.boolean(c)
	}
	if c.err != nil {
		return nil, fmt.Errorf("XPath %.200s: %w", x.source, c.err)
	}
	return result, nil
}

// evaluation is the state of one call of Evaluate. After an error, all axes are empty.
type evaluation struct {
	doc       *dom.Document
	remaining int
	plus      bool
	decimal   bool
	err       error
	// constants has the node-sets of the absolute paths that have been evaluated.
	constants map[*path][]Node
	// ids is built by the first call of id().
	ids map[string]Node
}

// spend counts work, and reports whether the evaluation may continue.
func (e *evaluation) spend(steps int) bool {
	if e.remaining -= steps; e.remaining < 0 {
		e.exhaust()
	}
	return e.err == nil
}

func (e *evaluation) exhaust() {
	if e.err == nil {
		e.err = errors.New("the expression takes more than a billion steps on this document; simplify it, or split the document first")
	}
}

// bytesPerStep is how much text costs as much as visiting a node.
const bytesPerStep = 4

// value returns the string value of a node.
func (e *evaluation) value(n Node) string {
	if !e.spend(int(e.doc.End(n.tree()) - n.tree())) {
		return ""
	}
	value := n.Value(e.doc)
	e.spend(len(value) / bytesPerStep)
	return value
}

// focus is the context of an expression: a node, and its place in the list that a predicate filters.
type focus struct {
	*evaluation
	node           Node
	position, size int
}

// allows reports whether a function may build a string of this size. Only those that repeat their input have to ask.
func (e *evaluation) allows(size int) bool {
	if limit := 8*e.doc.Size() + 1<<20; size > limit && e.err == nil {
		e.err = fmt.Errorf("a string would be longer than %d bytes, 8 times the document plus 1 MiB", limit)
	}
	return e.err == nil
}
