package xpath

import (
	"math"
	"slices"
)

// binary combines two operands with any operator but "|".
func binary(operator string, left, right *expr) *expr {
	x := (&expr{}).dependingOn(left, right)
	switch operator {
	case "or":
		x.boolean = func(c focus) bool { return left.asBoolean(c) || right.asBoolean(c) }
	case "and":
		x.boolean = func(c focus) bool { return left.asBoolean(c) && right.asBoolean(c) }
	case "=", "!=":
		x.boolean = equality(operator == "=", left, right)
	case "<", "<=":
		x.boolean = less(operator == "<=", left, right)
	case ">", ">=":
		x.boolean = less(operator == ">=", right, left)
	default:
		o := operations[operator]
		x.number = func(c focus) float64 { return c.calculate(o, left.asNumber(c), right.asNumber(c)) }
	}
	return x
}

func union(left, right *expr) *expr {
	nodes := func(c focus) []Node {
		all := slices.Concat(left.nodes(c), right.nodes(c))
		if !c.spend(len(all)) {
			return nil
		}
		return inDocumentOrder(all)
	}
	return (&expr{nodes: nodes}).dependingOn(left, right)
}

// equality implements = and != (XPath 1.0, section 3.4). A node-set satisfies a comparison if one of its nodes does.
func equality(equal bool, left, right *expr) func(focus) bool {
	if right.nodes != nil {
		left, right = right, left
	}
	switch {
	case left.boolean != nil || right.boolean != nil:
		return func(c focus) bool { return (left.asBoolean(c) == right.asBoolean(c)) == equal }
	case right.nodes != nil:
		return func(c focus) bool { return compareSets(c.evaluation, equal, left.nodes(c), right.nodes(c)) }
	case left.nodes != nil && right.number != nil:
		return func(c focus) bool {
			number := right.number(c)
			return slices.ContainsFunc(left.nodes(c), func(n Node) bool { return (c.toNumber(c.value(n)) == number) == equal })
		}
	case left.nodes != nil:
		return func(c focus) bool { return anyValue(c.evaluation, left.nodes(c), equal, right.text(c)) }
	case left.number != nil || right.number != nil:
		return func(c focus) bool { return (left.asNumber(c) == right.asNumber(c)) == equal }
	}
	return func(c focus) bool { return (left.text(c) == right.text(c)) == equal }
}

// anyValue reports whether the value of some node is equal to a text, or differs from it.
func anyValue(e *evaluation, nodes []Node, equal bool, text string) bool {
	return slices.ContainsFunc(nodes, func(n Node) bool { return (e.value(n) == text) == equal })
}

// compareSets compares two node-sets in linear time.
func compareSets(e *evaluation, equal bool, few, many []Node) bool {
	if len(few) > len(many) {
		few, many = many, few
	}
	switch {
	case len(few) == 0:
		return false
	case len(few) == 1:
		return anyValue(e, many, equal, e.value(few[0]))
	case !equal:
		first := e.value(few[0])
		return anyValue(e, many, false, first) || anyValue(e, few, false, first)
	}
	values := map[string]bool{}
	for _, n := range few {
		values[e.value(n)] = true
	}
	return slices.ContainsFunc(many, func(n Node) bool { return values[e.value(n)] })
}

// less implements < and <=. Some pair of nodes satisfies them if the smallest value on the left and the largest on the right do.
func less(orEqual bool, left, right *expr) func(focus) bool {
	return func(c focus) bool {
		smallest, largest := extreme(c, left, right, math.Min), extreme(c, right, left, math.Max)
		return smallest < largest || orEqual && smallest == largest
	}
}

// extreme converts an operand to the number that is compared with the other operand.
func extreme(c focus, operand, other *expr, pick func(a, b float64) float64) float64 {
	switch {
	case operand.nodes == nil:
		return operand.asNumber(c)
	case other.boolean != nil:
		return booleanNumber(operand.asBoolean(c))
	}
	result := math.NaN()
	for _, n := range operand.nodes(c) {
		switch number := c.toNumber(c.value(n)); {
		case math.IsNaN(result):
			result = number
		case !math.IsNaN(number):
			result = pick(result, number)
		}
	}
	return result
}
