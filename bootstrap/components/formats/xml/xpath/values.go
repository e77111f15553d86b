package xpath

import (
	"errors"
	"math"
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/dom"
)

// expr is a compiled subexpression. Exactly one of nodes, number, text and boolean is set, which is its type.
type expr struct {
	// nodes returns a slice that the caller must not change. It is in document order, except after reverse().
	nodes   func(focus) []Node
	number  func(focus) float64
	text    func(focus) string
	boolean func(focus) bool
	// exists, if set, is a faster way to find out whether nodes returns any.
	exists func(focus) bool
	uses   usage
	// constant is set for a literal, which can be evaluated with an empty focus.
	constant bool
}

// usage is the set of the parts of the focus, other than the node, that an expression depends on.
type usage uint8

const (
	usesPosition usage = 1 << iota
	usesSize
)

// dependingOn adds the usage of operands.
func (x *expr) dependingOn(operands ...*expr) *expr {
	for _, operand := range operands {
		x.uses |= operand.uses
	}
	return x
}

func (x *expr) asBoolean(c focus) bool {
	switch {
	case x.boolean != nil:
		return x.boolean(c)
	case x.exists != nil:
		return x.exists(c)
	case x.nodes != nil:
		return len(x.nodes(c)) > 0
	case x.text != nil:
		return x.text(c) != ""
	}
	number := x.number(c)
	return number != 0 && !math.IsNaN(number)
}

func (x *expr) asNumber(c focus) float64 {
	switch {
	case x.number != nil:
		return x.number(c)
	case x.boolean != nil:
		return booleanNumber(x.boolean(c))
	}
	return c.toNumber(x.asText(c))
}

func (x *expr) asText(c focus) string {
	switch {
	case x.text != nil:
		return x.text(c)
	case x.number != nil:
		return FormatNumber(x.number(c))
	case x.boolean != nil:
		return strconv.FormatBool(x.boolean(c))
	}
	if nodes := x.nodes(c); len(nodes) > 0 {
		return c.value(nodes[0])
	}
	return ""
}

// accepts evaluates the expression as a predicate.
func (x *expr) accepts(c focus) bool {
	if x.number != nil {
		return x.number(c) == float64(c.position)
	}
	return x.asBoolean(c)
}

func booleanNumber(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// numberLength returns the length of the unsigned number that a text starts with, or 0. As in libxml2, it may have an exponent.
func numberLength(text string) int {
	const digits = "0123456789"
	rest := strings.TrimLeft(strings.TrimPrefix(strings.TrimLeft(text, digits), "."), digits)
	if mantissa := text[:len(text)-len(rest)]; mantissa == "" || mantissa == "." {
		return 0
	}
	if len(rest) > 1 && (rest[0] == 'e' || rest[0] == 'E') {
		exponent := rest[1:]
		if exponent[0] == '+' || exponent[0] == '-' {
			exponent = exponent[1:]
		}
		if after := strings.TrimLeft(exponent, digits); len(after) < len(exponent) {
			rest = after
		}
	}
	return len(text) - len(rest)
}

// toNumber converts a text. The evaluation of a constant is nil.
func (e *evaluation) toNumber(text string) float64 {
	if unsigned, plus := strings.CutPrefix(strings.TrimLeftFunc(text, dom.IsSpace), "+"); plus && e != nil && e.plus && numberLength(unsigned) > 0 {
		text = unsigned
	}
	number := parseNumber(text)
	e.checkDigits(text, number)
	return number
}

func parseNumber(text string) float64 {
	text = strings.TrimFunc(text, dom.IsSpace)
	if unsigned := strings.TrimPrefix(text, "-"); unsigned == "" || numberLength(unsigned) != len(unsigned) {
		return math.NaN()
	}
	number, err := strconv.ParseFloat(text, 64)
	if err != nil && !errors.Is(err, strconv.ErrRange) {
		return math.NaN()
	}
	return number
}

// FormatNumber converts a number to a string as the function string() does.
func FormatNumber(number float64) string {
	switch {
	case math.IsInf(number, 1):
		return "Infinity"
	case math.IsInf(number, -1):
		return "-Infinity"
	case number == 0:
		return "0"
	}
	return strconv.FormatFloat(number, 'f', -1, 64)
}

// round rounds a half towards positive infinity.
func round(number float64) float64 {
	rounded := math.Floor(number)
	if number-rounded >= 0.5 {
		rounded++
	}
	return math.Copysign(rounded, number)
}
