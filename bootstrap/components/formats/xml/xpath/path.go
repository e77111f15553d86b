package xpath

import (
	"slices"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/dom"
)

// path is a location path, or a filter expression followed by steps.
type path struct {
	// start is nil for a location path.
	start    *expr
	absolute bool
	steps    []*step
}

// step is one step of a path.
type step struct {
	axis axis
	// test is nil for node().
	test       func(*dom.Document, Node) bool
	predicates []*expr
	// union is set instead of axis and test for a step in parentheses.
	union *expr
}

// add appends a step. deep is set for a step that follows "//".
func (p *path) add(s *step, deep bool) {
	switch {
	case deep && s.union == nil && s.axis == child && !s.isPositional():
		s.axis = descendant // the same nodes, without listing the whole document first
	case deep:
		p.steps = append(p.steps, &step{axis: descendantOrSelf})
	}
	p.steps = append(p.steps, s)
}

func (p *path) expr() *expr {
	x := &expr{
		nodes:  func(c focus) []Node { return p.evaluate(c, false) },
		exists: func(c focus) bool { return len(p.evaluate(c, true)) > 0 },
	}
	if p.start != nil {
		x.uses = p.start.uses
	}
	if p.absolute { // inside a predicate it would be evaluated again for each node
		x.exists = nil
		x.nodes = func(c focus) []Node {
			nodes, known := c.constants[p]
			if !known {
				if nodes = p.evaluate(c, false); c.constants == nil {
					c.constants = map[*path][]Node{}
				}
				c.constants[p] = nodes
			}
			return nodes
		}
	}
	return x
}

// evaluate returns the nodes of the path. With anyOne it may stop at the first that it finds.
func (p *path) evaluate(c focus, anyOne bool) []Node {
	var nodes []Node
	reversed := false
	switch {
	case p.start != nil:
		nodes = p.start.nodes(c)
		if reversed = !slices.IsSorted(nodes); reversed {
			nodes = inDocumentOrder(slices.Clone(nodes))
		}
	case p.absolute:
		nodes = []Node{treeNode(dom.Root)}
	default:
		nodes = []Node{c.node}
	}
	for i, s := range p.steps {
		nodes = s.evaluate(c.evaluation, nodes, anyOne && i == len(p.steps)-1)
	}
	if reversed { // reverse(a)/b
		slices.Reverse(nodes)
	}
	return nodes
}

// inDocumentOrder sorts nodes in place and removes duplicates.
func inDocumentOrder(nodes []Node) []Node {
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// isPositional reports whether a predicate depends on the position of a node or on the number of nodes.
func (s *step) isPositional() bool {
	return slices.ContainsFunc(s.predicates, func(x *expr) bool { return x.number != nil || x.uses != 0 })
}

// evaluate applies the step to nodes in document order.
func (s *step) evaluate(e *evaluation, from []Node, anyOne bool) []Node {
	var found []Node
	var seen map[Node]bool
	if len(from) > 1 && (s.axis.overlaps() || s.union != nil) {
		seen = map[Node]bool{}
	}
	// Once an axis reaches a node that was found from an earlier one, the rest of the axis has been visited too. This does not hold for
	// preceding, which skips ancestors.
	stopAtSeen := s.union == nil && s.axis != preceding && !s.isPositional()
	collect := func(n Node) bool {
		if seen != nil {
			if seen[n] {
				return !stopAtSeen
			}
			seen[n] = true
		}
		found = append(found, n)
		return !anyOne
	}
	needsList := s.union != nil || slices.ContainsFunc(s.predicates, func(x *expr) bool { return x.uses&usesSize != 0 })
	for _, n := range from {
		if needsList {
			for _, selected := range filter(e, s.candidates(e, n), s.predicates) {
				collect(selected)
			}
		} else {
			s.stream(e, n, collect)
		}
		if anyOne && len(found) > 0 {
			break
		}
	}
	return inDocumentOrder(found)
}

func (s *step) matches(doc *dom.Document, n Node) bool { return s.test == nil || s.test(doc, n) }

// candidates lists the nodes that pass the node test, in the order of the axis.
func (s *step) candidates(e *evaluation, from Node) (nodes []Node) {
	if s.union != nil {
		return s.union.nodes(focus{e, from, 1, 1})
	}
	e.walk(s.axis, from, func(n Node) bool {
		if s.matches(e.doc, n) {
			nodes = append(nodes, n)
		}
		return true
	})
	return nodes
}

// stream filters the axis while it is walked, so that following-sibling::a[1] ends at the first match.
func (s *step) stream(e *evaluation, from Node, collect func(Node) bool) {
	positions := make([]int, len(s.predicates))
	e.walk(s.axis, from, func(n Node) bool {
		if !s.matches(e.doc, n) {
			return true
		}
		more := true
		for i, predicate := range s.predicates {
			positions[i]++
			c := focus{evaluation: e, node: n, position: positions[i]}
			if predicate.constant && predicate.number != nil && float64(c.position) >= predicate.number(c) {
				more = false
			}
			if !predicate.accepts(c) {
				return more
			}
		}
		return collect(n) && more
	})
}

// filter returns the nodes that pass all predicates. It leaves its argument unchanged.
func filter(e *evaluation, nodes []Node, predicates []*expr) []Node {
	for _, predicate := range predicates {
		var kept []Node
		for i, n := range nodes {
			if !e.spend(1) {
				return nil
			}
			if predicate.accepts(focus{e, n, i + 1, len(nodes)}) {
				kept = append(kept, n)
			}
		}
		nodes = kept
	}
	return nodes
}
