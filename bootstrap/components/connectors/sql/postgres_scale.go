package sql

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// checkScale refuses a field that the column of the i-th parameter would round. The server describes a parameter without its scale.
func (s *postgresSession) checkScale(ctx context.Context, text string, i int, value any) error {
	if !hasFraction(numberText(value)) {
		return nil
	}
	if s.storedIn[text] == nil {
		types, err := s.storingTypes(ctx, text)
		if err != nil {
			return err
		}
		s.storedIn[text] = types
	}
	for _, typ := range s.storedIn[text][i+1] {
		if err := checkScale(value, typ); err != nil {
			delete(s.storedIn, text) // the column may be changed before the retry
			return fmt.Errorf("value %d: %w", i+1, err)
		}
	}
	return nil
}

// storingTypes returns the types of the columns that a statement stores each parameter in, by the number of the parameter.
func (s *postgresSession) storingTypes(ctx context.Context, text string) (map[int][]string, error) {
	types := map[int][]string{}
	clues, numbers := postgresClues(text)
	for i, found := range clues {
		if found.column == (target{}) || found.use == useCompared || len(found.tables) == 0 {
			continue
		}
		tables := make([]any, 0, len(found.tables))
		for _, table := range found.tables {
			if strings.Count(table, ".") < 2 { // the server refuses the name of another database
				tables = append(tables, strings.ReplaceAll(table, "`", `"`))
			}
		}
		list, err := new(postgresType{delimiter: ","}).array(tables)
		if err != nil {
			return nil, err
		}
		values := [][]byte{[]byte(list), append([]byte{}, found.column.name...), []byte(strconv.Itoa(found.column.position))}
		result := s.conn.ExecParams(ctx, postgresColumnType, values, nil, nil, nil).Read()
		if result.Err != nil {
			return nil, postgresError(result.Err)
		}
		if len(result.Rows) == 1 { // else the tables disagree, or none has the column
			types[numbers[i]] = append(types[numbers[i]], string(result.Rows[0][0]))
		}
	}
	return types, nil
}

// postgresColumnType returns the types that a column, given by name or by position, has in a list of tables.
const postgresColumnType = `
select distinct typ from unnest($1::text[]) listed, lateral (
	select lower(attname), row_number() over (order by attnum),
		case typtype when 'd' then format_type(typbasetype, typtypmod) else format_type(atttypid, atttypmod) end
	from pg_catalog.pg_attribute join pg_catalog.pg_type t on t.oid = atttypid
	where attrelid = to_regclass(listed) and attnum > 0 and not attisdropped) c (called, place, typ)
where called = $2::text or place = $3::int`

var (
	postgresParameter = regexp.MustCompile(`(?i)\$(\d+)(?:\s*::\s*(?:numeric|decimal)\b)?`)
	maskedName        = regexp.MustCompile(`"_*"`)
	mergeWord         = regexp.MustCompile(`(?i)\bmerge\b`)
)

// postgresClues rewrites a statement in the notation that cluesOf reads. It returns a clue and a number for each use of a parameter.
func postgresClues(text string) (clues []clue, numbers []int) {
	masked := strings.NewReplacer("?", "@", "[", "(", "]", ")").Replace(maskPostgres(text))
	if mergeWord.MatchString(masked) { // cluesOf would not find its table
		return nil, nil
	}
	for _, match := range postgresParameter.FindAllStringSubmatch(masked, -1) {
		number, _ := strconv.Atoi(match[1])
		numbers = append(numbers, number)
	}
	named := []byte(masked)
	for _, at := range maskedName.FindAllStringIndex(masked, -1) {
		copy(named[at[0]:at[1]], "`"+text[at[0]+1:at[1]-1]+"`")
	}
	if clues = cluesOf(postgresParameter.ReplaceAllString(string(named), "?")); len(clues) != len(numbers) { // a quoted name looks like a parameter
		return nil, nil
	}
	return clues, numbers
}
