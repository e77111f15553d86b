package sql

import (
	"fmt"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/poll"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/poll/floor"
)

// keyset builds one query on the columns of the option position, in a form for which the server uses an index on them.
type keyset struct {
	config  *positionConfig
	columns []sortColumn
	// values are the parameters so far.
	values []any
}

func (k *keyset) isPostgres() bool { return k.config.dialect == &postgres }

// bind adds a parameter for the i-th column, and returns its placeholder.
func (k *keyset) bind(i int, text string) string {
	k.values = append(k.values, k.columns[i].parameter(text))
	return k.columns[i].cast(k.config.dialect.placeholder(len(k.values)))
}

// from returns the clauses from and where. The line break ends a comment in the option where.
func (k *keyset) from(conditions ...string) string {
	if k.config.where != "" {
		conditions = append(conditions, "("+k.config.where+"\n)")
	}
	return " from " + k.config.table + " where " + strings.Join(conditions, " and ")
}

// timeRange returns expressions for the first and the last time that is a position. Outside are infinity and MySQL's zero date.
func (k *keyset) timeRange() (first, last string) {
	if k.isPostgres() {
		return "'0001-01-01 00:00:00+00'", "'9999-12-31 23:59:59.999999+00'"
	}
	if k.columns[0].sorting == sortsAsInstant { // with a value outside the type, MariaDB uses no index and MySQL drops the condition
		return "from_unixtime(1)", ""
	}
	return "'0001-01-01 00:00:00'", ""
}

// page returns the query for the first rows after a cursor.
func (k *keyset) page(after poll.Cursor, limit int) (string, error) {
	position := k.columns[0]
	if have, want := after.Highest().Kind(), position.sorting.kind(); have != floor.None && have != want {
		return "", fmt.Errorf("the position %s is %s, but %s is %s; correct the option start, or use workflow position --set",
			after.Highest(), have, position.name, want)
	}
	lower, err := k.above(after)
	conditions := []string{lower}
	if _, last := k.timeRange(); last != "" && position.sorting.kind() != floor.Number {
		conditions = append(conditions, position.name+" <= "+last)
	}
	return fmt.Sprintf("select *%s order by %s limit %d", k.from(conditions...), strings.Join(k.config.columns, ", "), limit), err
}

func (k *keyset) above(after poll.Cursor) (string, error) {
	position := k.columns[0]
	switch {
	case !after.At.IsZero() && len(k.columns) > 1:
		key, err := splitKey(after.Key)
		if err != nil || len(key) != len(k.columns)-1 {
			return "", fmt.Errorf("the saved key %.100q does not fit the option position; use workflow position --set with a position", after.Key)
		}
		return k.afterRow(append([]string{after.At.String()}, key...)), nil
	case after.At.IsZero() && after.Inclusive:
		return position.name + " >= " + k.bind(0, after.Value.String()), nil
	case !after.Highest().IsZero():
		return position.name + " > " + k.bind(0, after.Highest().String()), nil
	}
	return k.hasPosition(), nil
}

func (k *keyset) hasPosition() string {
	if first, _ := k.timeRange(); k.columns[0].sorting.kind() != floor.Number {
		return k.columns[0].name + " >= " + first
	}
	return k.columns[0].name + " is not null"
}

// afterRow returns the condition for the rows behind one with these values. PostgreSQL finds them in an index only by a comparison of
// rows, and MySQL only by the equivalent alternatives.
func (k *keyset) afterRow(values []string) string {
	var terms []string
	if k.isPostgres() {
		for i, value := range values {
			terms = append(terms, k.bind(i, value))
		}
		return "(" + strings.Join(k.config.columns, ", ") + ") > (" + strings.Join(terms, ", ") + ")"
	}
	for last := range values {
		term := ""
		for i := range last {
			term += k.columns[i].name + " = " + k.bind(i, values[i]) + " and "
		}
		terms = append(terms, term+k.columns[last].name+" > "+k.bind(last, values[last]))
	}
	return "(" + strings.Join(terms, " or ") + ")"
}

// newest returns the query for the highest position. ceiling is "" for a number.
func (k *keyset) newest(ceiling string) string {
	name, conditions := k.columns[0].name, []string{k.hasPosition()}
	if ceiling != "" {
		conditions = append(conditions, name+" <= "+k.bind(0, ceiling))
	}
	return "select " + name + k.from(conditions...) + " order by " + name + " desc limit 1"
}

// withoutPosition returns the queries that find a row which page never returns.
func (k *keyset) withoutPosition() (queries []string) {
	position := k.columns[0]
	conditions := []string{" is null"}
	if first, last := k.timeRange(); position.sorting.kind() != floor.Number {
		if conditions = append(conditions, " < "+first); last != "" {
			conditions = append(conditions, " > "+last)
		}
	}
	for _, condition := range conditions {
		queries = append(queries, "select 1"+k.from(position.name+condition)+" order by "+position.name+" limit 1")
	}
	return queries
}
