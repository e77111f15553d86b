package jsontree

import (
	"encoding/json"
	"math/big"
	"regexp"
	"slices"
	"strings"
)

// predicate is the condition of a filter, and operand one side of a comparison in it.
type (
	predicate func(current, root any) bool
	operand   func(current, root any) (value any, found bool)
)

const decimalSyntax = `-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][-+]?\d{1,4})?`

var (
	decimal           = regexp.MustCompile(`^` + decimalSyntax + `$`)
	literalPattern    = regexp.MustCompile(`^(?:'([^'\\]*)'|"([^"\\]*)"|(true|false|null|` + decimalSyntax + `))`)
	comparisonPattern = regexp.MustCompile(`^\s*(==|!=|<=|>=|<|>)`)
	membershipPattern = regexp.MustCompile(`^\s*(in|nin)\s*\[`)
)

func (p *parser) token(text string) bool {
	p.rest = strings.TrimLeft(p.rest, " ")
	return p.skip(text)
}

func (p *parser) or() predicate {
	left := p.and()
	if !p.token("||") {
		return left
	}
	right := p.or()
	return func(current, root any) bool { return left(current, root) || right(current, root) }
}

func (p *parser) and() predicate {
	left := p.comparison()
	if !p.token("&&") {
		return left
	}
	right := p.and()
	return func(current, root any) bool { return left(current, root) && right(current, root) }
}

func (p *parser) comparison() predicate {
	if p.token("!") {
		inner := p.comparison()
		return func(current, root any) bool { return !inner(current, root) }
	}
	if p.token("(") {
		inner := p.or()
		p.failed = p.failed || !p.token(")")
		return inner
	}
	left := p.operand()
	if membership := p.match(membershipPattern); membership != nil {
		return p.among(left, membership[1] == "in")
	}
	operator := p.match(comparisonPattern)
	if operator == nil {
		return func(current, root any) bool {
			_, found := left(current, root)
			return found
		}
	}
	right := p.operand()
	return func(current, root any) bool {
		a, foundA := left(current, root)
		b, foundB := right(current, root)
		if !foundA || !foundB {
			return operator[1] == "!="
		}
		return compare(a, operator[1], b)
	}
}

// among reads the rest of the list after in or nin.
func (p *parser) among(left operand, wanted bool) predicate {
	list := []operand{p.operand()}
	for p.token(",") {
		list = append(list, p.operand())
	}
	p.failed = p.failed || !p.token("]")
	return func(current, root any) bool {
		a, foundA := left(current, root)
		return wanted == slices.ContainsFunc(list, func(item operand) bool {
			b, foundB := item(current, root)
			return foundA && foundB && compare(a, "==", b)
		})
	}
}

func (p *parser) operand() operand {
	if relative := p.token("@"); relative || p.skip("$") {
		path := p.path()
		p.failed = p.failed || !path.Definite()
		return func(current, root any) (any, bool) {
			if !relative {
				current = root
			}
			values, err := path.from(current, root)
			if err != nil {
				return nil, false
			}
			return values[0], true
		}
	}
	var value any
	switch groups := p.match(literalPattern); {
	case groups == nil:
		p.failed = true
	case groups[3] != "":
		value, _ = Parse([]byte(groups[3])) // the pattern admits only JSON
	default:
		value = groups[1] + groups[2]
	}
	return func(_, _ any) (any, bool) { return value, true }
}

// compare orders two numbers or two strings. A number is also equal to a string with its value.
func compare(a any, operator string, b any) bool {
	textA, isTextA := a.(string)
	textB, isTextB := b.(string)
	order, ordered := strings.Compare(textA, textB), isTextA && isTextB
	equal := isTextA == isTextB && Text(a) == Text(b)
	if x, y := number(a), number(b); !ordered && x != nil && y != nil {
		order, ordered = x.Cmp(y), !isTextA && !isTextB
		equal = order == 0
	}
	switch operator {
	case "==":
		return equal
	case "!=":
		return !equal
	case "<":
		return ordered && order < 0
	case "<=":
		return ordered && order <= 0
	case ">":
		return ordered && order > 0
	}
	return ordered && order >= 0
}

func number(value any) *big.Rat {
	text, _ := value.(string)
	if digits, is := value.(json.Number); is {
		text = string(digits)
	}
	if !decimal.MatchString(text) {
		return nil
	}
	exact, _ := new(big.Rat).SetString(text)
	return exact
}
