package sql

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// typeOther is a type that is known, but for which a value is passed as if it were not.
const typeOther = "other"

// typeComparedDate is a date that a value is only compared with. A time keeps its clock, because a day begins before its noon.
const typeComparedDate = "compared date"

// typedValue is a value with the type that the server will convert it to.
type typedValue struct {
	value any
	// typ has no length unless it has a scale, and is "" if it is not known. evident says that it is that of a target, and not found by a clue.
	typ     string
	evident bool
	// isField says that the value was a fieldText or a fieldNumber.
	isField bool
}

func isIntegerType(typ string) bool {
	return strings.HasSuffix(typ, "int") && !strings.HasSuffix(typ, "point")
}

func isBinaryType(typ string) bool {
	return strings.HasSuffix(typ, "blob") || strings.HasSuffix(typ, "binary") || typ == "vector"
}

// typed finds the type for the value of the i-th placeholder, if the conversion of such a value can depend on it.
func (s *mysqlSession) typed(ctx context.Context, statement *mysqlStatement, i int, value any) (v typedValue, err error) {
	v.value, v.isField = withoutMark(value)
	switch value.(type) {
	case nil, literal, []byte, jsonValue:
		return v, nil
	}
	if isInternal(ctx) || i >= len(statement.targets) {
		return v, nil
	}
	if own := statement.targets[i]; own != (target{}) {
		columns, err := s.columnsOf(ctx, statement, statement.table)
		if v.typ = columns[own]; v.typ == "date" && statement.clue(i).use == useCompared {
			v.typ = typeComparedDate
		}
		v.evident = v.typ != ""
		return v, err
	}
	found := statement.clue(i)
	if found.column == (target{}) || found.use == useCompared && !isInstant(v.value) {
		return v, nil
	}
	typ, err := s.typeByClue(ctx, statement, found)
	v.adopt(typ, found.use)
	if text, isText := v.value.(string); isText && (v.typ == "datetime" || v.typ == "timestamp") {
		// The servers refuse the form in which these types are read. They interpret any other text themselves.
		if at, zoned := parseZoned(text); zoned && strings.HasSuffix(text, "Z") && !s.zones.pinned {
			v.value = at
		} else if !zeroInDate.MatchString(text) {
			v.typ = typeOther
		}
	}
	return v, err
}

// adopt sets the type that a clue has led to, if its conversions apply to that use.
func (v *typedValue) adopt(typ string, use valueUse) {
	isTime := slices.Contains([]string{"date", "time", "datetime", "timestamp"}, typ)
	switch {
	case typ == "date" && use == useCompared:
		v.typ = typeComparedDate
	case typ == "", use == useStored, use == useDerived && (isTime || isIntegerType(typ) || scaledType.MatchString(typ)):
		v.typ = typ
	default:
		v.typ = typeOther
	}
}

// needsUTC reports whether the value is an instant whose column may be a TIMESTAMP or a DATETIME.
func (v *typedValue) needsUTC() bool {
	_, isTime := v.value.(time.Time)
	return isTime && !v.evident
}

// typeByClue returns "" if no table has the column, or two have it with different types.
func (s *mysqlSession) typeByClue(ctx context.Context, statement *mysqlStatement, found clue) (typ string, _ error) {
	if found.routine != "" {
		parameters, err := s.parametersOf(ctx, statement, found.routine)
		return parameters[found.column], err
	}
	for _, table := range found.tables {
		columns, err := s.columnsOf(ctx, statement, table)
		if err != nil {
			return "", err
		}
		switch own := columns[found.column]; {
		case typ == "":
			typ = own
		case own != "" && own != typ && (!isIntegerType(own) || !isIntegerType(typ)):
			return "", nil
		}
	}
	return typ, nil
}

// columnsOf returns the types of a table's columns, by name and by position.
func (s *mysqlSession) columnsOf(ctx context.Context, statement *mysqlStatement, table string) (map[target]string, error) {
	return s.typesBy(ctx, statement, "show columns from "+table)
}

// parametersOf returns the types of a stored routine's parameters by position. A built-in function has none.
func (s *mysqlSession) parametersOf(ctx context.Context, statement *mysqlStatement, routine string) (map[target]string, error) {
	schema, kind := "database()", "FUNCTION"
	if dot := strings.LastIndexByte(routine, '.'); dot >= 0 {
		schema = mysqlString(columnName(routine[:dot]))
	}
	if slices.Contains(statement.called, routine) {
		kind = "PROCEDURE"
	}
	return s.typesBy(ctx, statement, fmt.Sprintf("select parameter_name, dtd_identifier, '' from information_schema.parameters "+
		"where specific_schema = %s and specific_name = %s and routine_type = '%s' and ordinal_position > 0 order by ordinal_position",
		schema, mysqlString(columnName(routine)), kind))
}

// mysqlString quotes a name from a statement. One with a backslash, whose meaning depends on sql_mode, matches nothing.
func mysqlString(name string) string {
	return "'" + strings.NewReplacer("'", "''", `\`, " ").Replace(name) + "'"
}

// typesBy runs a query once for a statement. Each row has a name and a type, and ends with the attributes of the column.
func (s *mysqlSession) typesBy(ctx context.Context, statement *mysqlStatement, query string) (map[target]string, error) {
	if types, known := statement.types[query]; known {
		return types, nil
	}
	rows, err := s.query(ctx, query)
	if err != nil && !isRefusal(err) { // else the name is not that of a table, or the statement will fail for the same reason
		return nil, err
	}
	types, position := map[target]string{}, 0
	for _, row := range rows {
		typ, _, _ := strings.Cut(strings.ReplaceAll(row[1], "(", " "), " ")
		typ = cmp.Or(scaledType.FindString(row[1]), typ)
		types[target{name: strings.ToLower(row[0])}] = typ
		if !strings.Contains(row[len(row)-1], "INVISIBLE") {
			position++
			types[target{position: position}] = typ
		}
	}
	if err == nil { // a missing table may be there at the next attempt
		statement.types[query] = types
	}
	return types, nil
}
