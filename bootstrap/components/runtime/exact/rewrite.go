package exact

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/builtins"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

// Mapping returns a valid mapping with calls in place of its operators. Each statement stays in its line.
func (d Dialect) Mapping(source string) string {
	r := &rewriter{dialect: d, rest: source, units: unitsOf(source)}
	if text, _ := r.sequence(""); r.rest == "" && !r.broken {
		return text
	}
	return source
}

// settled matches the common expressions that need no check. The step that sets metadata has checked it, and producers of files
// recognize a stable name by these forms.
var settled = regexp.MustCompile(`^\s*(@\w+|(meta|metadata|env)\("[^"]+"\)|(content|error|uuid_v4|now|timestamp_\w+|counter|batch_index)\(\))\s*$`)

// Template is Mapping for the interpolations in a text, and can be repeated. They also fail for a value that JSON cannot hold, where
// Benthos would write NaN, or null in place of a whole object.
func (d Dialect) Template(text string) string {
	calls := "." + builtins.CheckedMethod + "()"
	if strings.Contains(text, calls) {
		return text
	}
	if d == Own {
		calls = "." + plainMethod + "()" + calls
	}
	for _, at := range slices.Backward(message.Interpolations(text)) {
		if inside := text[at.Start:at.End]; !settled.MatchString(inside) && message.IsExpression(inside) {
			text = text[:at.Start] + "(" + d.Mapping(inside) + ")" + calls + text[at.End:]
		}
	}
	return text
}

// The tokens of Bloblang v4.60.0. A gap may span lines.
const gap, quoted = `(?:\s|#.*)*`, `"(?:[^"\\]|\\.)*"`

func token(pattern string) *regexp.Regexp { return regexp.MustCompile(`^(?:` + pattern + `)`) }

var (
	gapToken       = token(gap)
	separators     = token(`(?:\s|#.*|=>|[,:=])*`)
	importToken    = token(`(?:import|from)[ \t]+` + quoted)
	metaAssignment = token(`meta[ \t]+(?:\w+|` + quoted + `)[ \t]*=[ \t]+`)
	caseArrow      = token(`[ \t]*=>`)
	operatorToken  = token(`[ \t]*(&&|\|\||[=!<>]=|[-+*/%<>|])` + gap)
	minusToken     = token(`-` + gap)
	notToken       = token(`![ \t]*`)
	dotToken       = token(`\.` + gap)
	lambdaToken    = token(`(\w+)[ \t]+->[ \t]+`)
	keywordAhead   = token(`(?:if|match)[ \t]+(?:[-\w"$@(\[{\r\n#]|![^=])`)
	elseToken      = token(gap + `else(?: if\b|\b)`)
	blockAhead     = token(`[ \t]*\{`)
	numberToken    = token(`\d+(?:\.\d+)?`)
	otherLiteral   = token(`"""(?s:.*?)"""|` + quoted + `|(?:null|true|false)\b`)
	nameToken      = token(`[$@]?\w+|@?` + quoted + `|@`)
	roundingAhead  = token(`\.round(?:\(\)|_to\((\d{1,2})\))`)

	// smallConstant matches a calculation that Benthos gets right, and constant any that it makes a literal of.
	smallConstant = regexp.MustCompile(`^-?\d{1,4}(?: *[-+*] *\d{1,4}){1,3}$`)
	constant      = regexp.MustCompile(`^[^\pL$@_]*$`)
	// plainLiteral matches one number or one text.
	plainLiteral = regexp.MustCompile(`^(?:-?[\d.]+|` + quoted + `)$`)
	// numberLiteral matches what Benthos certainly makes a literal number of.
	numberLiteral = regexp.MustCompile(`^\d+(?:\.\d+)?$`)
	// callOnConstant matches the start of a call that may give a literal if its target and arguments are literals.
	callOnConstant = regexp.MustCompile(`(?:\.\w+|\benv|\brange)\(`)
	// replacedLiteral matches the end of a constant that is no literal only because this package has replaced its last call.
	replacedLiteral = regexp.MustCompile(`\b(?:range|ts_sub|(?:ts|format_timestamp)_unix_\w+)\((?:[^()]|\([^()]*\))*\)[^\pL]*$`)
	integer         = regexp.MustCompile(`^-?\d+$`)
)

// isConstant reports whether Benthos may make a literal of a match case, and compare the subject with it.
func isConstant(source string) bool {
	code := callOnConstant.ReplaceAllString(notCode.ReplaceAllString(source, ""), "(")
	return constant.MatchString(source) || constant.MatchString(code) && !strings.ContainsAny(code, "<=>")
}

// precedence lists the operators, the weakest first.
var precedence = [][]string{{"&&", "||"}, {"==", "!=", "<", "<=", ">", ">="}, {"+", "-"}, {"*", "/", "%", "|"}}

// rewriter parses only as much as it takes to find the operands: any brackets hold expressions between separators, and so does a mapping.
type rewriter struct {
	dialect Dialect
	rest    string
	broken  bool
	units   units
}

// expression is rewritten text, or a calculation that an outer operator may still extend.
type expression struct {
	source, text string
	// noNumber is set if the value is certainly of another type, and isText if that is text.
	noNumber, isText  bool
	operands, program []string
}

func (r *rewriter) take(token *regexp.Regexp) string {
	text := token.FindString(r.rest)
	r.rest = r.rest[len(text):]
	return text
}

// since returns what has been read since rest was start.
func (r *rewriter) since(start string) string { return start[:len(start)-len(r.rest)] }

// textOf ends a calculation.
func (r *rewriter) textOf(e expression) string {
	if e.program == nil {
		return e.text
	}
	operands, arguments := strings.Join(e.operands, ", "), `"`+strings.Join(e.program, " ")+`"`
	if rounding := roundingAhead.FindStringSubmatch(r.rest); rounding != nil {
		arguments += ", " + cmp.Or(rounding[1], "0")
	}
	lines := strings.Repeat("\n", max(strings.Count(e.source, "\n")-strings.Count(operands, "\n"), 0))
	return fmt.Sprintf("[%s%s].%s%s(%s)", operands, lines, r.dialect, resultMethod, arguments)
}

// sequence reads up to a closing bracket or the end. It also returns the last expression. call is the method or function whose
// arguments they are, if any.
func (r *rewriter) sequence(call string) (text string, last expression) {
	var out strings.Builder
	whole, calculates := r.dialect == Own && takesCounts.MatchString(call), r.dialect == Own && takesOperand(call)
	for isOperand := calculates; ; {
		if out.WriteString(r.take(separators)); r.broken || r.rest == "" || strings.ContainsAny(r.rest[:1], ")]}") {
			return out.String(), last
		}
		if r.dialect == Benthos && importToken.MatchString(r.rest) {
			out.WriteString(strings.TrimSuffix(r.take(importToken), `"`) + benthosImport + `"`)
			continue
		}
		meta := r.take(metaAssignment)
		last = r.binary(0)
		isName := strings.HasPrefix(strings.TrimSpace(r.rest), ":")
		switch isCase := caseArrow.MatchString(r.rest); {
		case isOperand && !isName && !plainLiteral.MatchString(last.source):
			out.WriteString("(" + r.textOf(last) + ")." + checkOfOperand(call) + "()")
		case whole && !integer.MatchString(last.source) && !isName:
			out.WriteString("(" + r.textOf(last) + ")." + wholeMethod + "()")
		case isCase && plainLiteral.MatchString(last.source) && r.dialect == Own: // Benthos compares it as a float, and with any type
			out.WriteString("(" + r.dialect.Mapping("this == "+last.source) + ")")
		case isCase && isConstant(last.source) && replacedLiteral.MatchString(notCode.ReplaceAllString(last.source, "")):
			out.WriteString("(" + r.dialect.Mapping("this == "+last.source) + " | false)")
		case isCase && isConstant(last.source): // any other case is a condition
			out.WriteString(last.source)
		case meta != "" && !last.noNumber && r.dialect == Own:
			out.WriteString(meta + "(" + r.textOf(last) + ")." + plainMethod + "()")
		default:
			out.WriteString(meta + r.textOf(last))
		}
		isOperand = calculates && isName && last.source == "value"
	}
}

// binary reads operators from a level of precedence on.
func (r *rewriter) binary(level int) expression {
	if level == len(precedence) {
		return r.unary()
	}
	start := r.rest
	for left := r.binary(level + 1); ; {
		next := operatorToken.FindStringSubmatch(r.rest)
		if next == nil || !slices.Contains(precedence[level], next[1]) {
			return left
		}
		r.take(operatorToken)
		o, right := findOperator(next[1]), r.binary(level+1)
		if o != nil && r.needsCall(left, o, right) && !smallConstant.MatchString(r.since(start)) {
			left = calculation(left, o, right)
		} else {
			if next[1] == "+" && left.text == "" { // it has no parentheses
				left.joinWithText()
			}
			left = expression{
				text:     r.textOf(left) + next[0] + r.textOf(right),
				noNumber: o != nil && (left.noNumber || right.noNumber),
				isText:   next[1] == "+" && (left.isText || right.isText),
			}
		}
		left.source = r.since(start)
	}
}

// needsCall reports whether the result of an operator can differ from that of Benthos.
func (r *rewriter) needsCall(left expression, o *operator, right expression) bool {
	comparesText := o.isEquality() && (left.isText && !right.noNumber || right.isText && !left.noNumber)
	return o.orders() || !left.noNumber && !right.noNumber || comparesText && r.dialect == Own
}

// joinWithText makes ordinary operands of the cells in a calculation, because they are only a part of a text.
func (e expression) joinWithText() {
	for i, text := range e.operands {
		if before, isCell := strings.CutSuffix(text, cellMethod+"()"); isCell {
			e.operands[i] = before + operandMethod + "()"
		}
	}
}

func calculation(left expression, o *operator, right expression) (e expression) {
	for _, side := range []expression{left, right} {
		if side.program == nil {
			side.operands, side.program = []string{operandText(side.text)}, []string{push}
		}
		e.operands, e.program = append(e.operands, side.operands...), append(e.program, side.program...)
	}
	e.program = append(e.program, o.name)
	return e
}

// operandText returns an expression as an element of a calculation.
func operandText(text string) string {
	switch {
	case numberLiteral.MatchString(text):
		return "(" + text + ")"
	case cell.MatchString(text):
		return "(" + text + ")." + cellMethod + "()"
	}
	return "(" + text + ")." + operandMethod + "()"
}

// unary reads an operand with its sign, its fields and its methods.
func (r *rewriter) unary() expression {
	start := r.rest
	minus, not := r.take(minusToken), r.take(notToken)
	e := r.primary()
	for strings.HasPrefix(r.rest, ".") {
		target := r.textOf(e)
		dot, name := r.take(dotToken), r.take(nameToken)
		if strings.HasPrefix(r.rest, "(") {
			name = r.dialect.methodCall(target, name, r.brackets(name), r.units)
		}
		e = expression{text: target + dot + name}
	}
	if not != "" {
		e = expression{text: not + r.textOf(e), noNumber: true}
	}
	if minus != "" && e.program == nil && numberToken.FindString(e.text) == e.text {
		e.text = minus + e.text
	} else if minus != "" {
		e = calculation(expression{text: "0"}, findOperator("-"), e)
	}
	e.source = r.since(start)
	return e
}

func (r *rewriter) primary() expression {
	switch {
	case r.rest != "" && strings.ContainsAny(r.rest[:1], "([{"):
		return r.brackets("")
	case lambdaToken.MatchString(r.rest):
		return expression{text: r.take(lambdaToken) + r.textOf(r.binary(0))}
	case keywordAhead.MatchString(r.rest):
		return expression{text: r.conditional()}
	case otherLiteral.MatchString(r.rest):
		text := r.take(otherLiteral)
		return expression{text: text, noNumber: true, isText: text[0] == '"'}
	case minusToken.MatchString(r.rest): // the second sign of --1
		return r.unary()
	case numberToken.MatchString(r.rest):
		text := r.take(numberToken)
		if _, fits := message.ExactFloat(text); !fits && strings.Contains(text, ".") && r.dialect == Own {
			text = `"` + text + `".number()`
		}
		return expression{text: text}
	}
	name := r.take(nameToken)
	if r.broken = r.broken || name == ""; strings.HasPrefix(r.rest, "(") {
		name = r.dialect.functionCall(name, r.brackets(name))
	}
	return expression{text: name}
}

// brackets reads any pair. The result always has its text, and for a calculation in parentheses also that calculation.
// call is the method or function whose arguments they hold, if any.
func (r *rewriter) brackets(call string) (e expression) {
	start := r.rest
	r.rest = r.rest[min(len(r.rest), 1):]
	inside, last := r.sequence(call)
	if r.broken = r.broken || r.rest == ""; r.broken {
		return e
	}
	if start[0] == '(' {
		e = last
	}
	e.text, r.rest = start[:1]+inside+r.rest[:1], r.rest[1:]
	e.source = r.since(start)
	return e
}

// conditional reads a match, or an if with all its branches.
func (r *rewriter) conditional() string {
	var out strings.Builder
	for keyword := r.take(nameToken); keyword != ""; keyword = r.take(elseToken) {
		out.WriteString(keyword + r.take(gapToken))
		if strings.HasSuffix(keyword, "if") || !blockAhead.MatchString(r.rest) || keyword == "match" && r.hasSubject() {
			out.WriteString(r.textOf(r.binary(0)) + r.take(gapToken))
		}
		r.broken = r.broken || !blockAhead.MatchString(r.rest)
		out.WriteString(r.brackets("").text)
	}
	return out.String()
}

// hasSubject reports whether the brace after the word match begins an object, and not the cases.
func (r *rewriter) hasSubject() bool {
	ahead := rewriter{rest: r.rest[1:]}
	ahead.take(gapToken)
	ahead.binary(0)
	return strings.HasPrefix(strings.TrimSpace(ahead.rest), ":")
}
