package exact

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/redpanda-data/benthos/v4/public/bloblang"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/builtins"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

// A calculation such as a * b + 7 runs as
//
//	[(a).understudy_operand(), (b).understudy_operand(), (7)].operator_result("push push times push plus")
//
// The operands are in the target, where the processor workflow finds the fields that a branch needs. Results inside of a calculation are
// fractions, so 100 / 3 * 3 is 100.
const operandMethod, resultMethod, push = "understudy_operand", "operator_result", "push"

// cellMethod is operandMethod for a cell of a row.
const cellMethod = "understudy_cell"

// operator is an arithmetic operator, or a comparison if it has holds.
type operator struct {
	symbol, name string
	calculate    func(result, a, b *big.Rat) *big.Rat
	// holds has the results of cmp.Compare for which a comparison is true.
	holds    []int
	original func() *bloblang.Executor
}

// operators is constant.
var operators = func() []*operator {
	all := []*operator{
		{symbol: "+", name: "plus", calculate: (*big.Rat).Add},
		{symbol: "-", name: "minus", calculate: (*big.Rat).Sub},
		{symbol: "*", name: "times", calculate: (*big.Rat).Mul},
		{symbol: "/", name: "over", calculate: (*big.Rat).Quo},
		{symbol: "%", name: "modulo", calculate: remainder},
		{symbol: "==", name: "eq", holds: []int{0}},
		{symbol: "!=", name: "ne", holds: []int{-1, 1}},
		{symbol: "<", name: "lt", holds: []int{-1}},
		{symbol: "<=", name: "le", holds: []int{-1, 0}},
		{symbol: ">", name: "gt", holds: []int{1}},
		{symbol: ">=", name: "ge", holds: []int{0, 1}},
	}
	for _, o := range all {
		o.original = sync.OnceValue(func() *bloblang.Executor { return mustParse("root = this.0 " + o.symbol + " this.1") })
	}
	return all
}()

// findOperator returns the operator with a symbol or a name, or nil.
func findOperator(word string) *operator {
	if at := slices.IndexFunc(operators, func(o *operator) bool { return o.symbol == word || o.name == word }); at >= 0 {
		return operators[at]
	}
	return nil
}

// remainder has the sign of a.
func remainder(result, a, b *big.Rat) *big.Rat {
	times := new(big.Rat).Quo(a, b)
	times.SetInt(new(big.Int).Quo(times.Num(), times.Denom()))
	return result.Sub(a, times.Mul(times, b))
}

// operand is a value of Bloblang or a *big.Rat, with its source for errors.
type operand struct {
	value  any
	source source
	// isCell is set for a cell of a row, and joinsCells for the text that + has made of such cells, if all are amounts.
	isCell, joinsCells bool
}

// source is the expression that has given an operand. The zero value is a number that is written in the mapping.
type source struct{ target builtins.Target }

func (s source) String() string {
	if s.target.Function == nil {
		return "number literal"
	}
	return s.target.String()
}

// operandOf returns an element of the target of resultMethod, and whether rewriting can have made it.
func operandOf(element any) (_ operand, valid bool) {
	switch element := element.(type) {
	case operand:
		return element, true
	case int64, float64:
		return operand{value: element}, true
	}
	return operand{}, false
}

// plain returns the value for Bloblang.
func (o operand) plain() any {
	if n, is := o.value.(*big.Rat); is {
		return valueOf(n)
	}
	return o.value
}

// smallInteger returns an integer that cannot overflow in one operation.
func smallInteger(value any) (n int64, is bool) {
	n, is = value.(int64)
	if text, isJSON := value.(json.Number); isJSON && !strings.Contains(string(text), ".") {
		parsed, err := text.Int64()
		n, is = parsed, err == nil
	}
	return n, is && n == int64(int32(n))
}

// shortcut returns the result for the most common operands, where it is the same in both dialects, or else nil.
func (o *operator) shortcut(a, b any) any {
	x, smallA := smallInteger(a)
	y, smallB := smallInteger(b)
	s, textA := a.(string)
	t, textB := b.(string)
	switch {
	case textA && textB && (o.misreads(s, t) || o.datesDiffer(s, t) || message.PointsOut()):
	case o.isEquality() && (textA && b == nil || textB && a == nil):
		return o.symbol == "!="
	case textA && textB && o.holds != nil:
		return slices.Contains(o.holds, cmp.Compare(s, t))
	case textA && textB && o.symbol == "+":
		return s + t
	case !smallA || !smallB:
	case o.holds != nil:
		return slices.Contains(o.holds, cmp.Compare(x, y))
	case o.symbol == "+":
		return x + y
	case o.symbol == "-":
		return x - y
	case o.symbol == "*":
		return x * y
	}
	return nil
}

var (
	numeral          = regexp.MustCompile(`^[-+]?\d{1,40}(?:\.\d{1,40})?$`)
	errNumbersAsText = errors.New("the operands are numbers in text; call number() on both to use their values, or bytes() to use their characters")
	errKeysAsText    = errors.New("the cells are numbers in text; call number() on the cell to sort by its value, or bytes() to sort by its characters")
	errDatesAsText   = errors.New("the texts are dates, but not both like 2027-01-31; parse them with ts_parse_pattern(), " +
		"or call bytes() to use their characters")
)

// orders reports whether o is one of <, <=, > and >=.
func (o *operator) orders() bool { return strings.ContainsAny(o.symbol, "<>") }

// misreads reports whether two texts are numbers for which the operator would give another order, or join two amounts. Leading zeros
// only pad an amount.
func (o *operator) misreads(s, t string) bool {
	if o.orders() {
		return o.ordersDiffer(s, t)
	}
	hasDecimals := strings.Contains(s, ".") || strings.Contains(t, ".")
	return o.symbol == "+" && hasDecimals && strings.Trim(s, "0") != "" && numeral.MatchString(s) && numeral.MatchString(t)
}

func (o *operator) former(a, b operand) (any, error) {
	result, err := builtins.QueryValue(o.original(), []any{a.plain(), b.plain()})
	if err != nil {
		return nil, errors.New(strings.NewReplacer("field `this.0`", a.source.String(), "field `this.1`", b.source.String()).Replace(err.Error()))
	}
	return result, nil
}

func (o *operator) exact(a, b operand) (any, error) {
	x, errA := fractionOf(a.value)
	y, errB := fractionOf(b.value)
	s, _ := a.value.(string)
	t, _ := b.value.(string)
	switch {
	case o.misreads(s, t):
		return nil, fmt.Errorf("%s %s %s: %w", a.source, o.symbol, b.source, errNumbersAsText)
	case o.datesDiffer(s, t):
		return nil, fmt.Errorf("%s %s %s: %w", a.source, o.symbol, b.source, errDatesAsText)
	case errors.Is(errA, errUnaffected) || errors.Is(errB, errUnaffected):
		if o.isEquality() && isTextAndNumber(a.value, b.value) && numeral.MatchString(s+t) {
			message.WarnOnce(fmt.Sprintf("%s %s %s: %v", a.source, o.symbol, b.source, errTextAndNumber))
		}
		result, err := o.former(a, b)
		if equal := o.symbol == "=="; (equal || o.symbol == "!=") && result == equal && !sameDigits(a.value, b.value) {
			return !equal, nil
		}
		return result, err
	case errA != nil:
		return nil, fmt.Errorf("%s: %w", a.source, errA)
	case errB != nil:
		return nil, fmt.Errorf("%s: %w", b.source, errB)
	case o.holds != nil:
		return slices.Contains(o.holds, x.Cmp(y)), nil
	case y.Sign() == 0 && (o.symbol == "/" || o.symbol == "%"):
		return nil, fmt.Errorf("%s: attempted to divide by zero", b.source)
	}
	return o.calculate(x, x, y), nil
}

// program is a calculation in postfix order. nil pushes the next operand.
type program []*operator

var errInternal = errors.New(resultMethod + " is for internal use; write operators instead")

func (p program) run(operands []any, apply func(*operator, operand, operand) (any, error)) (result operand, err error) {
	stack := make([]operand, 0, 4)
	for _, o := range p {
		valid := false
		if top := len(stack) - 1; o != nil && top > 0 {
			result, err = o.step(stack[top-1], stack[top], apply)
			stack, valid = stack[:top-1], err == nil
		} else if o == nil && len(operands) > 0 {
			result, valid = operandOf(operands[0])
			operands = operands[1:]
		}
		if !valid {
			return result, cmp.Or(err, errInternal)
		}
		stack = append(stack, result)
	}
	return result, result.checkJoin()
}

// step applies one operator of a program.
func (o *operator) step(a, b operand, apply func(*operator, operand, operand) (any, error)) (result operand, err error) {
	if o.symbol != "+" {
		if err := cmp.Or(a.checkJoin(), b.checkJoin(), o.checkEmptyCell(a, b)); err != nil {
			return result, err
		}
	}
	result = operand{value: o.shortcut(a.value, b.value), source: b.source, joinsCells: o.joinsCells(a, b)}
	if result.value == nil {
		result.value, err = apply(o, a, b)
	}
	return result, err
}

// isAffected reports whether a former result is wrong. If places is not negative, the mapping rounds the result to that many.
func isAffected(former, right any, places int64) bool {
	n, isNumber := right.(*big.Rat)
	old, err := fractionOf(former)
	if !isNumber || err != nil {
		return !same(former, right)
	}
	if _, finite := n.FloatPrec(); !finite && places < 0 {
		places = 6 // neither is exact
	}
	digits := int(min(places, maxPlaces))
	return old.Cmp(n) != 0 && (places < 0 || old.FloatString(digits) != n.FloatString(digits))
}

func registerOperand() {
	registerHook(operandMethod, func(value any, target builtins.Target) (any, error) {
		return operand{value: value, source: source{target}}, nil
	})
	registerHook(cellMethod, func(value any, target builtins.Target) (any, error) {
		return operand{value: value, source: source{target}, isCell: true}, nil
	})
}

func registerResult(d Dialect) {
	spec := bloblang.NewPluginSpec().Param(bloblang.NewStringParam("program")).Param(bloblang.NewInt64Param("places").Default(-1))
	bloblang.MustRegisterMethodV2(string(d)+resultMethod, spec, func(args *bloblang.ParsedParams) (bloblang.Method, error) {
		words, wordsErr := args.GetString("program")
		places, placesErr := args.GetInt64("places")
		var p program
		for word := range strings.FieldsSeq(words) {
			p = append(p, findOperator(word))
		}
		return bloblang.ArrayMethod(func(operands []any) (any, error) {
			if d == Own {
				if result := p.runSmall(operands); result != nil {
					return result, nil
				}
				result, err := p.run(operands, (*operator).byTypes)
				return result.plain(), err
			}
			right, refusal := p.run(operands, (*operator).exact)
			result, err := p.run(operands, (*operator).former)
			if err == nil && refusal == nil && isAffected(result.value, right.value, places) {
				first, _ := operandOf(operands[0])
				warn("an operator", first.source, "has rounded or overflowed, unlike plus(), minus(), times() and divided_by()")
			} else if errors.Is(refusal, errNumbersAsText) || errors.Is(refusal, errDatesAsText) {
				message.WarnOnce(refusal.Error())
			}
			return result.value, err
		}), errors.Join(wordsErr, placesErr)
	})
}
