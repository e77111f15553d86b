package sql

import (
	"regexp"
	"slices"
	"strings"
)

// clue is what the surroundings of a placeholder show about its type. It serves where mysqlStatement has no target. The zero value shows nothing.
type clue struct {
	// column is in one of the tables. If routine is set, its position is that of a parameter of this procedure or function.
	tables  []string
	routine string
	column  target
	use     valueUse
}

// valueUse is what a statement does with a value.
type valueUse int

const (
	// useStored: the value is assigned to the column.
	useStored valueUse = iota
	// useDerived: the column gets a sum with the value, or a choice between it and others.
	useDerived
	useCompared
)

// tokens are the names, placeholders and operators of one statement. Strings are left out.
type tokens []string

var (
	mysqlToken = regexp.MustCompile(mysqlName + `(?:\.` + mysqlName + `)*|<=>|[<>!]=|<>|\S`)
	isName     = regexp.MustCompile(`^` + mysqlName).MatchString
)

// cluesOf returns a clue for each placeholder in a text that maskMySQL has returned.
func cluesOf(masked string) (clues []clue) {
	for statement := range strings.SplitSeq(masked, ";") {
		t := tokens(mysqlToken.FindAllString(statement, -1))
		tables := t.tables()
		for i, token := range t {
			if token == "?" {
				clues = append(clues, t.clue(i, tables))
			}
		}
	}
	return clues
}

// at returns a token, or "" outside of the statement.
func (t tokens) at(i int) string {
	if i < 0 || i >= len(t) {
		return ""
	}
	return t[i]
}

func (t tokens) is(i int, words ...string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return strings.EqualFold(t.at(i), word) })
}

// tableAfter returns the index of the name that follows a keyword and its modifiers.
func (t tokens) tableAfter(i int) int {
	for i++; t.is(i, "low_priority", "high_priority", "delayed", "ignore", "into"); {
		i++
	}
	return i
}

// tables returns the names that may be those of tables.
func (t tokens) tables() (names []string) {
	for i := range t {
		if !t.is(i, "insert", "replace", "update", "from", "join") || t.is(i-1, "key", "for") {
			continue
		}
		if name := t.at(t.tableAfter(i)); isName(name) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// opening returns the index of the parenthesis around a token, or -1, and how many commas of that level precede the token since the index from.
func (t tokens) opening(i, from int) (open, commas int) {
	depth := 0
	for open = i - 1; open >= 0; open-- {
		switch {
		case t[open] == ")":
			depth++
		case t[open] == "(" && depth == 0:
			return open, commas
		case t[open] == "(":
			depth--
		case t[open] == "," && depth == 0 && open >= from:
			commas++
		}
	}
	return -1, commas
}

// after returns the index that follows the parenthesis which closes the one at open.
func (t tokens) after(open int) int {
	depth := 0
	for i := open; i < len(t); i++ {
		switch t[i] {
		case "(":
			depth++
		case ")":
			depth--
		}
		if depth == 0 {
			return i + 1
		}
	}
	return len(t)
}

// argument returns the parenthesis and the position, from 1, of the tokens from lo to hi if they are a whole element of a list in parentheses.
func (t tokens) argument(lo, hi int) (open, position int, is bool) {
	open, commas := t.opening(lo, 0)
	return open, commas + 1, open >= 0 && t.is(lo-1, "(", ",") && t.is(hi, ")", ",")
}

// callBefore returns the index of the function's name for the closing parenthesis of a call, or -1.
func (t tokens) callBefore(closing int) int {
	if open, _ := t.opening(closing, 0); isName(t.at(open-1)) && !t.is(open-1, "select") {
		return open - 1
	}
	return -1
}

// widen returns the largest expression around the i-th token that has the type of that token.
func (t tokens) widen(i int) (lo, hi int) {
	isOperand := func(i int) bool {
		return (isName(t.at(i)) || t.is(i, "?")) && !t.is(i, "select", "interval") && !t.is(i+1, "(")
	}
	for lo, hi = i, i+1; ; {
		open, _, isArgument := t.argument(lo, hi)
		switch {
		case t.is(lo-1, "+", "-") && isOperand(lo-2):
			lo -= 2
		case t.is(lo-1, "+", "-") && t.is(lo-2, ")") && t.callBefore(lo-2) >= 0:
			lo = t.callBefore(lo - 2)
		case t.is(hi, "+", "-") && isOperand(hi+1):
			hi += 2
		case isArgument && t.is(open-1, "coalesce", "ifnull", "nullif", "greatest", "least"):
			lo, hi = open-1, t.after(open)
		default:
			return lo, hi
		}
	}
}

func (t tokens) clue(i int, tables []string) clue {
	lo, hi := t.widen(i)
	found := clue{tables: tables}
	if hi-lo > 1 {
		found.use = useDerived
	}
	if continues := !isName(t.at(hi)) && !t.is(hi, "", ",", ")") || t.is(hi, "div", "mod", "is", "like"); continues {
		return clue{}
	}
	if table, column, is := t.inserted(lo, hi); is {
		found.tables, found.column = []string{table}, column
		return found
	}
	open, position, isArgument := t.argument(lo, hi)
	column := lo - 2
	switch {
	case t.is(lo-1, "=") && t.isAssignment(lo-1):
	case t.is(lo-1, "=", "<", ">", "<=", ">=", "<>", "!=", "<=>", "between"):
		found.use = useCompared
	case t.is(lo-1, "and") && t.is(lo-3, "between"):
		found.use, column = useCompared, lo-4
	case t.is(lo-1, "and") && t.is(lo-2, "between"): // the lower bound is a string
		found.use, column = useCompared, lo-3
	case isArgument && t.is(open-1, "in"):
		found.use, column = useCompared, open-2
	case isArgument && isName(t.at(open-1)):
		return clue{routine: t[open-1], column: target{position: position}, use: found.use}
	default:
		return clue{}
	}
	if !isName(t.at(column)) {
		return clue{}
	}
	found.column.name = strings.ToLower(columnName(t[column]))
	return found
}

// isAssignment reports whether the = at an index is that of an element of SET or ON DUPLICATE KEY UPDATE.
func (t tokens) isAssignment(i int) bool {
	open, _ := t.opening(i, 0)
	if open >= 0 || !t.is(i-2, "set", "update", ",") {
		return false
	}
	for ; i >= 0 && !t.is(i, "set", "update"); i-- {
		if open, _ := t.opening(i, 0); open < 0 && t.is(i, "select", "order") {
			return false
		}
	}
	return i >= 0
}

// inserted returns the column that gets the tokens from lo to hi, if they are a whole value of an insert's rows or of its select list.
func (t tokens) inserted(lo, hi int) (table string, column target, is bool) {
	verb := slices.IndexFunc(t, func(token string) bool {
		return strings.EqualFold(token, "insert") || strings.EqualFold(token, "replace")
	})
	source := t.tableAfter(verb) + 1
	if table = t.at(source - 1); verb < 0 || !isName(table) {
		return "", target{}, false
	}
	var names []string
	if t.is(source, "(") {
		end := t.after(source)
		names, source = slices.DeleteFunc(slices.Clone(t[source:end]), func(token string) bool { return !isName(token) }), end
	}
	position := t.positionIn(source, lo, hi)
	switch {
	case position == 0, names != nil && position > len(names):
		return "", target{}, false
	case names != nil:
		return table, target{name: strings.ToLower(columnName(names[position-1]))}, true
	}
	return table, target{position: position}, true
}

// positionIn returns the position, from 1, of a whole value in the VALUES or SELECT at the index source, or 0.
func (t tokens) positionIn(source, lo, hi int) int {
	if t.is(source, "values", "value") {
		open, position, isArgument := t.argument(lo, hi)
		for row := source + 1; isArgument && t.is(row, "(") && t.is(row-1, "values", "value", ","); row = t.after(row) + 1 {
			if row == open {
				return position
			}
		}
		return 0
	}
	open, commas := t.opening(lo, source)
	if !t.is(source, "select") || lo <= source || open >= 0 || !t.is(lo-1, "select", "distinct", ",") {
		return 0
	}
	for i := source; i < lo; i++ {
		isStar := t[i] == "*" && t.is(i-1, "select", "distinct", ",", ".")
		if open, _ := t.opening(i, 0); open < 0 && (isStar || t.is(i, "from", "union", "where")) {
			return 0
		}
	}
	return commas + 1
}
