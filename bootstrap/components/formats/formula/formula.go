// Package formula evaluates arithmetic and comparisons on numbers that are given as text, with exact decimal arithmetic.
package formula

import (
	"cmp"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/cockroachdb/apd/v3"
)

// quotientDigits is the number of decimal places of a result that has no finite decimal form.
const quotientDigits = 16

// IntegerPrefix begins a formula in which integers always divide without a remainder, as in Java.
const IntegerPrefix = "integer:"

// Formula is a compiled formula. It is safe for concurrent use.
type Formula struct {
	evaluate node
	// truncates is set by IntegerPrefix.
	truncates bool
}

// value is a number, or a truth value if number is nil. It is a fraction, so that 1.0 / 3 * 3 is 1.0.
type value struct {
	number *big.Rat
	// decimal is set for a number that is written or calculated with a decimal point.
	decimal bool
	truth   bool
}

// input is that of one evaluation. Unless exact is set, integers divide without a remainder.
type input struct {
	operands []string
	exact    bool
}

type node func(input) (value, error)

var (
	// The syntax of formulas is a subset of that of Go expressions, once $1 is written as _1.
	alphabet     = regexp.MustCompile(`^(?:[-+*/%()<>=!&|.\d\s]|\$[1-9]|true|false|round)*$`)
	octalPattern = regexp.MustCompile(`^0\d+$`)
)

// Compile parses a formula in which $1 to $count stand for operands.
func Compile(source string, count int) (*Formula, error) {
	source, truncates := strings.CutPrefix(source, IntegerPrefix)
	tree, err := parser.ParseExpr(strings.NewReplacer("$", "_", "\n", " ", "<-", "< -").Replace(source))
	if err != nil || !alphabet.MatchString(source) {
		return nil, fmt.Errorf("the formula %q is not valid: it may have numbers, $1, parentheses, round(), + - * / %%, comparisons and the operators ! && ||", source)
	}
	evaluate, err := compile(tree, count)
	if err != nil {
		return nil, fmt.Errorf("the formula %q %w", source, err)
	}
	return &Formula{evaluate, truncates}, nil
}

// Evaluate returns a bool, or a number as a string. An operand must be one number, true or false. With exact, 7 / 2 is 3.5.
func (f *Formula) Evaluate(operands []string, exact bool) (any, error) {
	result, err := f.evaluate(input{operands, exact && !f.truncates})
	switch {
	case err != nil:
		return nil, err
	case result.number == nil:
		return result.truth, nil
	case !result.decimal && result.number.IsInt():
		return result.number.RatString(), nil
	}
	places, finite := result.number.FloatPrec()
	if !finite {
		places = quotientDigits
	}
	return result.number.FloatString(max(places, 1)), nil
}

func parseValue(text string) (value, error) {
	text = strings.TrimSpace(text)
	if text == "true" || text == "false" {
		return value{truth: text == "true"}, nil
	}
	d, err := ParseDecimal(text)
	if err != nil {
		return value{}, err
	}
	return value{number: fractionOf(d), decimal: strings.ContainsAny(text, ".eE")}, nil
}

func compile(tree ast.Expr, count int) (node, error) {
	switch tree := tree.(type) {
	case *ast.ParenExpr:
		return compile(tree.X, count)
	case *ast.BasicLit:
		if octalPattern.MatchString(tree.Value) {
			return nil, fmt.Errorf("has the number %s, whose leading zero could mean octal", tree.Value)
		}
		return constant(tree.Value)
	case *ast.Ident:
		if !strings.HasPrefix(tree.Name, "_") {
			return constant(tree.Name)
		}
		n, err := strconv.Atoi(tree.Name[1:])
		if err != nil || n > count {
			return nil, fmt.Errorf("has no value for $%s", tree.Name[1:])
		}
		return func(in input) (value, error) { return parseValue(in.operands[n-1]) }, nil
	case *ast.UnaryExpr:
		if tree.Op == token.NOT {
			return compile(&ast.BinaryExpr{X: ast.NewIdent("false"), Op: token.EQL, Y: tree.X}, count)
		}
		return compile(&ast.BinaryExpr{X: &ast.BasicLit{Value: "0"}, Op: tree.Op, Y: tree.X}, count)
	case *ast.CallExpr:
		if name, is := tree.Fun.(*ast.Ident); is && name.Name == "round" && len(tree.Args) == 1 {
			return compileRound(tree.Args[0], count)
		}
	case *ast.BinaryExpr:
		return compileBinary(tree, count)
	}
	return nil, errors.New("is not valid")
}

// compileRound rounds to an integer, halves away from zero.
func compileRound(argument ast.Expr, count int) (node, error) {
	inner, err := compile(argument, count)
	return func(in input) (value, error) {
		v, err := inner(in)
		if err != nil || v.number == nil {
			return value{}, cmp.Or(err, errors.New("round requires a number"))
		}
		return value{number: fractionOf(Rounding{0, apd.RoundHalfUp}.round(v.number))}, nil
	}, err
}

func constant(text string) (node, error) {
	v, err := parseValue(text)
	return func(input) (value, error) { return v, nil }, err
}

func compileBinary(tree *ast.BinaryExpr, count int) (node, error) {
	operator := tree.Op.String()
	if !slices.Contains(strings.Fields("+ - * / % < <= > >= == != && ||"), operator) {
		return nil, fmt.Errorf("has the unsupported operator %s", operator)
	}
	left, leftErr := compile(tree.X, count)
	right, rightErr := compile(tree.Y, count)
	return func(in input) (value, error) {
		a, err := left(in)
		if err != nil || a.number == nil && (operator == "&&" && !a.truth || operator == "||" && a.truth) {
			return a, err
		}
		b, err := right(in)
		if err != nil {
			return b, err
		}
		return apply(a, operator, b, in.exact)
	}, errors.Join(leftErr, rightErr)
}

func apply(a value, operator string, b value, exact bool) (value, error) {
	logical, truths := operator == "&&" || operator == "||", a.number == nil && b.number == nil
	switch {
	case truths && logical:
		return b, nil
	case truths && (operator == "==" || operator == "!="):
		return value{truth: (a.truth == b.truth) == (operator == "==")}, nil
	case logical || a.number == nil || b.number == nil:
		return value{}, fmt.Errorf("%s cannot be applied to these numbers or truth values", operator)
	}
	result, order := value{number: new(big.Rat), decimal: a.decimal || b.decimal}, a.number.Cmp(b.number)
	switch operator {
	case "+":
		result.number.Add(a.number, b.number)
	case "-":
		result.number.Sub(a.number, b.number)
	case "*":
		result.number.Mul(a.number, b.number)
	case "/", "%":
		if b.number.Sign() == 0 {
			return value{}, errDivisionByZero
		}
		quotient := result.number.Quo(a.number, b.number)
		whole := new(big.Rat).SetInt(new(big.Int).Quo(quotient.Num(), quotient.Denom()))
		if operator == "%" {
			result.number.Sub(a.number, whole.Mul(whole, b.number))
		} else if !result.decimal && !exact {
			result.number = whole
		}
	default:
		return value{truth: map[string]bool{"<": order < 0, "<=": order <= 0, ">": order > 0, ">=": order >= 0, "==": order == 0, "!=": order != 0}[operator]}, nil
	}
	return result, nil
}
