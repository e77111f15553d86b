package xpath

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/dom"
)

// These limits bound the stack: an expression can be built from the content of a message.
const (
	maxNesting = 200
	maxLength  = 1 << 16
)

// parser is a recursive descent parser for the grammar of XPath 1.0. After the first error it is at the end of the source, and its methods
// return placeholders.
type parser struct {
	source     string
	rest       string
	namespaces map[string]string
	// anyPrefix makes a name without a namespace match elements with any prefix.
	anyPrefix bool
	nesting   int
	err       error
}

func parse(source string, namespaces map[string]string, anyPrefix bool) (*expr, error) {
	if len(source) > maxLength {
		return nil, fmt.Errorf("the expression is longer than %d bytes", maxLength)
	}
	p := &parser{source: source, rest: source, namespaces: namespaces, anyPrefix: anyPrefix}
	p.advance(0)
	x := p.expression()
	if p.rest != "" {
		p.unexpected("an operator")
	}
	return x, p.err
}

// failf records an error and returns a placeholder.
func (p *parser) failf(format string, args ...any) *expr {
	if p.err == nil {
		position := utf8.RuneCountInString(p.source[:len(p.source)-len(p.rest)]) + 1
		p.err = fmt.Errorf("%s (at character %d)", fmt.Sprintf(format, args...), position)
	}
	p.rest = ""
	return &expr{nodes: func(focus) []Node { return nil }}
}

func (p *parser) unexpected(expected string) {
	if p.rest == "" {
		p.failf("expected %s, but the expression ends", expected)
		return
	}
	p.failf("expected %s, found %.10q", expected, p.rest)
}

// advance skips a token and the white space after it, and returns the token.
func (p *parser) advance(length int) string {
	token := p.rest[:length]
	p.rest = strings.TrimSpace(p.rest[length:])
	return token
}

func (p *parser) accept(token string) bool {
	found := strings.HasPrefix(p.rest, token)
	if found {
		p.advance(len(token))
	}
	return found
}

func (p *parser) expect(token string) {
	if !p.accept(token) {
		p.unexpected(`"` + token + `"`)
	}
}

// nameBefore returns the next name if a token follows it, or "".
func (p *parser) nameBefore(token string, nameLength func(string) int) string {
	length := nameLength(p.rest)
	if !strings.HasPrefix(strings.TrimSpace(p.rest[length:]), token) {
		return ""
	}
	return p.rest[:length]
}

func (p *parser) expression() *expr {
	if p.nesting++; p.nesting > maxNesting {
		return p.failf("the expression is nested more than %d deep", maxNesting)
	}
	x := p.operators([][]string{{"or"}, {"and"}, {"=", "!="}, {"<=", "<", ">=", ">"}, {"+", "-"}, {"*", "div", "mod"}})
	p.nesting--
	return x
}

// operators parses left-associative operators. levels lists them by rising precedence.
func (p *parser) operators(levels [][]string) *expr {
	if len(levels) == 0 {
		return p.unary()
	}
	x := p.operators(levels[1:])
	for operator := p.operator(levels[0]); operator != ""; operator = p.operator(levels[0]) {
		x = binary(operator, x, p.operators(levels[1:]))
	}
	return x
}

func (p *parser) operator(candidates []string) string {
	for _, operator := range candidates {
		// "order" is not the operator "or", but libxml2 reads "div-1" as a division.
		if after, found := strings.CutPrefix(p.rest, operator); found && (dom.NCNameLength(operator) == 0 || dom.NCNameLength(after) == 0) {
			return p.advance(len(operator))
		}
	}
	return ""
}

func (p *parser) unary() *expr {
	signed, sign := false, 1.0
	for p.accept("-") {
		signed, sign = true, -sign
	}
	x := p.path()
	for p.accept("|") {
		x = union(p.nodeSet(x, `"|"`), p.nodeSet(p.path(), `"|"`))
	}
	if !signed {
		return x
	}
	return &expr{number: func(c focus) float64 { return sign * x.asNumber(c) }, uses: x.uses}
}

// nodeSet checks the type of an operand.
func (p *parser) nodeSet(x *expr, user string) *expr {
	if x.nodes == nil {
		return p.failf("%s applies only to nodes", user)
	}
	return x
}

func (p *parser) path() *expr {
	result := &path{start: p.filter()}
	switch {
	case result.start != nil && !strings.HasPrefix(p.rest, "/"):
		return result.start
	case result.start != nil:
		result.start = p.nodeSet(result.start, `"/"`)
	case !strings.HasPrefix(p.rest, "/"):
		result.add(p.step(), false)
	default:
		result.absolute = true
		if after := strings.TrimSpace(p.rest[1:]); dom.NCNameLength(after) == 0 && strings.IndexAny(after, "/.@*(") != 0 {
			p.advance(1) // the document node alone
		}
	}
	for strings.HasPrefix(p.rest, "/") {
		deep := p.accept("//")
		if !deep {
			p.advance(1)
		}
		result.add(p.step(), deep)
	}
	return result.expr()
}

// filter parses a primary expression with its predicates. It returns nil at the start of a location path.
func (p *parser) filter() *expr {
	x := p.primary()
	if x == nil || !strings.HasPrefix(p.rest, "[") {
		return x
	}
	x = p.nodeSet(x, "a predicate")
	predicates := p.predicates()
	return &expr{nodes: func(c focus) []Node { return filter(c.evaluation, x.nodes(c), predicates) }, uses: x.uses}
}

func (p *parser) primary() *expr {
	if length := numberLength(p.rest); length > 0 {
		number := parseNumber(p.advance(length))
		return &expr{number: func(focus) float64 { return number }, constant: true}
	}
	if text, found := p.literal(); found {
		return &expr{text: func(focus) string { return text }, constant: true}
	}
	if p.accept("(") {
		x := p.expression()
		p.expect(")")
		return x
	}
	if strings.HasPrefix(p.rest, "$") {
		return p.failf("variables are not supported")
	}
	name := p.nameBefore("(", dom.QNameLength)
	if _, isNodeType := nodeType(name); name == "" || isNodeType {
		return nil
	}
	p.advance(len(name))
	x, err := call(dom.Name{Qualified: name}.Local(), p.list()) // a prefix such as fn: is ignored
	if err != nil {
		return p.failf("%v", err)
	}
	return x
}

func (p *parser) literal() (text string, found bool) {
	if strings.IndexAny(p.rest, `"'`) != 0 {
		return "", false
	}
	text, _, closed := strings.Cut(p.rest[1:], p.rest[:1])
	if !closed {
		p.failf("a string is not closed")
		return "", true
	}
	p.advance(len(text) + len(`""`))
	return text, true
}

// list parses expressions in parentheses, separated by commas.
func (p *parser) list() (items []*expr) {
	if p.expect("("); p.accept(")") {
		return nil
	}
	for more := true; more; more = p.accept(",") {
		items = append(items, p.expression())
	}
	p.expect(")")
	return items
}

func (p *parser) predicates() (predicates []*expr) {
	for p.accept("[") {
		predicates = append(predicates, p.expression())
		p.expect("]")
	}
	return predicates
}

func (p *parser) step() *step {
	s := &step{}
	switch {
	case p.accept(".."):
		s.axis = parent
	case p.accept("."):
		s.axis = self
	case strings.HasPrefix(p.rest, "("):
		s.union = &expr{nodes: func(focus) []Node { return nil }}
		for _, item := range p.list() {
			s.union = union(s.union, p.nodeSet(item, "a step"))
		}
	default:
		if s.axis = p.axis(); s.axis == attribute && p.rest[:dom.QNameLength(p.rest)] == "xmlns" {
			s.axis = declaration
		}
		s.test = p.nodeTest(s.axis.principalKind())
	}
	s.predicates = p.predicates()
	return s
}

func (p *parser) axis() axis {
	if p.accept("@") {
		return attribute
	}
	name := p.nameBefore("::", dom.NCNameLength)
	if name == "" {
		return child
	}
	a, known := axisNamed(name)
	p.advance(len(name))
	if p.expect("::"); !known {
		p.failf("unknown axis %s", name)
	}
	return a
}
