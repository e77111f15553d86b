package program

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/formats/xml/dom"
)

const (
	literalPattern = `'[^']*'|"[^"]*"`
	namePattern    = `[\pL_][\pL\pM\pN_.·-]*`
)

var (
	// xpathToken matches the tokens of XPath 1.0, with the white space after them.
	xpathToken = regexp.MustCompile(`(?s)(?:` + literalPattern + `|\$?` + namePattern + `(?::(?:\*|` + namePattern + `))?|\.?\d[\d.]*(?:[eE][-+]?\d+)?|.)\s*`)
	// templatePart matches an escaped brace, or an expression in an attribute value template.
	templatePart = regexp.MustCompile(`\{\{|\{(?:` + literalPattern + `|[^'"}])*\}`)

	nodeTypes = strings.Fields("node text comment processing-instruction")
	// numberFunctions can return a fraction or a large number. So can any extension function.
	numberFunctions = strings.Fields("number sum round floor ceiling")
	// textArguments has the number of leading arguments that a function converts to strings.
	textArguments = map[string]int{
		"string": 1, "concat": 1 << 30, "substring": 1, "substring-before": 2, "substring-after": 2, "translate": 3, "string-length": 1,
		"normalize-space": 1, "contains": 2, "starts-with": 2,
	}
)

// expression is an XPath expression in which numbers become strings by the functions of numbers.xsl.
type expression struct {
	source string
	// numeric is false if the value is certainly not a number that xsltproc writes wrongly.
	numeric bool
}

func (x expression) asText() string {
	if x.numeric {
		return "xml:text(" + x.source + ")"
	}
	return x.source
}

// expressionReader finds the calls in an expression. It leaves syntax errors to xsltproc.
type expressionReader struct {
	tokens  []string
	options Options
	calls   []string
}

// readExpression returns the corrected expression, and the names of the functions that the original calls.
func readExpression(source string, options Options) (x expression, calls []string) {
	r := &expressionReader{tokens: xpathToken.FindAllString(source, -1), options: options}
	x = r.read()
	x.source += strings.Join(r.tokens, "")
	return x, r.calls
}

func (r *expressionReader) nextIs(characters string) bool {
	return len(r.tokens) > 0 && strings.IndexAny(r.tokens[0], characters) == 0
}

func (r *expressionReader) take() (token string) {
	if len(r.tokens) > 0 {
		token, r.tokens = r.tokens[0], r.tokens[1:]
	}
	return token
}

// read reads up to a comma or a closing bracket. After an operand, a name or * is an operator (XPath 1.0, section 3.7).
func (r *expressionReader) read() (x expression) {
	arithmetic, afterOperand := false, false
	for len(r.tokens) > 0 && !r.nextIs(",)]") {
		written := r.take()
		token := strings.TrimSpace(written)
		isName, operand := dom.NCNameLength(token) > 0, true
		switch {
		case token == "+" || token == "-" || afterOperand && (isName || token == "*"):
			arithmetic, operand = true, false
		case isName && r.nextIs("("):
			written += r.arguments(token)
			x.numeric = slices.Contains(numberFunctions, token) || strings.Contains(token, ":")
		case token == "(" || token == "[":
			inner := r.read()
			written += inner.source + r.take()
			x.numeric = token == "(" && inner.numeric
		default:
			x.numeric = token != "." && strings.IndexAny(token, "$.0123456789") == 0
			const operators = "/|@:=!<>"
			operand = !strings.Contains(operators, token)
		}
		x.source, afterOperand = x.source+written, operand
	}
	x.numeric = x.numeric || arithmetic
	return x
}

// arguments reads those of a call, with their parentheses.
func (r *expressionReader) arguments(function string) string {
	if !slices.Contains(nodeTypes, function) {
		r.calls = append(r.calls, function)
	}
	var pieces []string // each argument after its parenthesis or comma
	for i := 0; i == 0 || r.nextIs(","); i++ {
		separator, argument := r.take(), r.read()
		if i < textArguments[function] {
			argument.source = argument.asText()
		}
		pieces = append(pieces, separator, argument.source)
	}
	if r.options.Decimal && (function == "floor" || function == "ceiling" || function == "round") {
		pieces[1] = "xml:decimal(number(" + pieces[1] + "))"
	}
	if function == "format-number" && r.options.HalfEven {
		pieces[1] = fmt.Sprintf("xml:half-even(number(%s), format-number(1 div 9%s), format-number(2 div 9%[2]s))", pieces[1], strings.Join(pieces[2:], ""))
	}
	return strings.Join(pieces, "") + r.take()
}

// replaceInTemplate replaces the expressions of an attribute value template.
func replaceInTemplate(template string, replace func(source string) string) string {
	return templatePart.ReplaceAllStringFunc(template, func(part string) string {
		if part == "{{" {
			return part
		}
		return "{" + replace(part[1:len(part)-1]) + "}"
	})
}
