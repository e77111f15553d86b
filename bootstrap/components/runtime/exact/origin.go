package exact

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/builtins"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

// columnMethod is added to a mapping whose input comes from CSV. It returns a row in which a column has the name that the mapping uses.
const columnMethod = "understudy_column"

// The values of its argument scope, other than a list of workflows.
const (
	scopeAll = ""
	// scopeShared and scopeDecides are for a resource: the mark of the part says whether it is a row.
	scopeShared  = "shared"
	scopeDecides = "decides"
)

// cellPattern is a column as ForCSV has written it, which may be trimmed or have a default.
const cellPattern = `\w+(?:\(\))?\.` + columnMethod + `\(` + quoted + `, \w+\)\.(?:\w+|` + quoted + `|get\(` + quoted + `\))` +
	`(?:\.trim\(\)|\.not_(?:null|empty)\(\)|\.or\(` + quoted + `\))*`

var (
	// columnUse captures a subject, the name of a field, and a parenthesis or an assignment after it.
	columnUse = regexp.MustCompile(notCode.String() + `|[.$@]\w+|\b(?:(\w+)\.(?:get\(|exists\()?|json\()(\w+|"[^"\\~.]+")([()]|[\w.]*[ \t]+=[ \t])?`)
	// cell matches an expression that is only a column, cellKey such an argument, and listOfCells the end of a list of such columns.
	cell        = regexp.MustCompile(`^\(*` + cellPattern + `\)*$`)
	cellKey     = regexp.MustCompile(`^\(\s*(?:\w+\s+->\s+)?` + cellPattern + `\s*\)$`)
	listOfCells = regexp.MustCompile(`\.map_each\(\s*\w+\s+->\s+` + cellPattern + `\s*\)$`)
	branches    = regexp.MustCompile(`\b(?:if|match)\s|\.filter\(`)
	// eachRow captures the source of a list, and the name that a lambda gives to its elements.
	eachRow = regexp.MustCompile(`\b(this|parse_csv\([^()]*\))\.\s*(?:map_each|filter|all|any|sort_by|group_by)\(\s*(\w+)\s+->`)
	// unknownFields matches mappings that can add or remove fields without assigning them.
	unknownFields = regexp.MustCompile(`\.parse_(?:json|yaml|xml)\(|\.without\(|\.value\s*[=!]=|\b(?:from|import) +"`)
	// otherObjects matches a mapping in which "this" may be an object other than its input.
	otherObjects = regexp.MustCompile(`\.(?:parse_json|parse_yaml|apply)?\(|\.(?:map_each|filter|all|any|sort_by|group_by)\(\s*this\b`)
)

// Rows describes the input of a mapping.
type Rows struct {
	// FromCSV is set for a row of a CSV file, or a list of such rows.
	FromCSV bool
	// Passed are the steps that may have changed them. Between is the text of further settings that may have.
	Passed  []*Passed
	Between string
	// Lenient makes every column optional.
	Lenient bool
	// OfOnError is set in an on-error. Only an expression that decides needs its columns there: a mapping that reports a failed row must
	// also work for one that lacks a column.
	OfOnError bool
	// Workflows, if there are any, are those whose failed messages are rows. Other messages are read as they are.
	Workflows []string
	// Shared is set in a resource, where only the parts with a mark are rows. Decides is set there for an expression that decides.
	Shared, Decides bool
}

// Branches reports whether a mapping chooses between results.
func Branches(mapping string) bool { return branches.MatchString(mapping) }

type rowsKey struct{}

// Mark returns a part for a resource, whose expressions then read it as such a row.
func (r *Rows) Mark(m *service.Message) *service.Message {
	return m.WithContext(context.WithValue(m.Context(), rowsKey{}, r))
}

// scope returns the last argument of columnMethod.
func (r *Rows) scope() string {
	switch {
	case r.Shared && r.Decides:
		return scopeDecides
	case r.Shared:
		return scopeShared
	}
	return strings.Join(r.Workflows, "\n")
}

func (r *Rows) isLenient() bool {
	return r.Lenient || unknownFields.MatchString(r.Between) || slices.ContainsFunc(r.Passed, (*Passed).hasUnknownFields)
}

// assigns reports whether a step may have set a field of the rows.
func (r *Rows) assigns(field string) bool {
	return r.Between != "" && assigns(r.Between, field) || slices.ContainsFunc(r.Passed, func(p *Passed) bool { return p.assigns(field) })
}

// inScope reports whether a part is a row, and whether the steps before a resource may have removed or added a column.
func inScope(part context.Context, scope, column string) (isRow, optional bool) {
	workflows := strings.Split(scope, "\n")
	if scope == scopeShared || scope == scopeDecides {
		rows, _ := part.Value(rowsKey{}).(*Rows)
		if rows == nil || rows.OfOnError && scope != scopeDecides || rows.assigns(column) {
			return false, true
		}
		workflows, optional = rows.Workflows, rows.isLenient()
	}
	return len(workflows) == 0 || slices.Contains(workflows, message.FailedIn(part)), optional
}

// ForCSV returns a mapping in which a name finds its column in any letter case. It fails if there is none, unless the mapping tests it for
// null. That applies to the rows of parse_csv too.
func ForCSV(mapping string, rows Rows) string {
	subjects := map[string]bool{"this": rows.FromCSV, "": rows.FromCSV}
	parsed := map[string]bool{}
	for _, each := range eachRow.FindAllStringSubmatch(mapping, -1) {
		parsed[each[2]] = parsed[each[2]] || each[1] != "this"
		subjects[each[2]] = subjects[each[2]] || each[1] != "this" || rows.FromCSV
	}
	lenient := rows.isLenient() || otherObjects.MatchString(mapping)
	return columnUse.ReplaceAllStringFunc(mapping, func(text string) string {
		use := columnUse.FindStringSubmatch(text)
		subject, name := use[1], strings.Trim(use[2], `"`)
		reads := use[3] == "" || use[3] == ")"
		if strings.HasSuffix(text, "("+use[2]+use[3]) { // the argument of a call must be a literal
			reads = use[3] == ")" && name != use[2]
		}
		if name == "" || !subjects[subject] || !reads || rows.assigns(name) {
			return text
		}
		access := strings.TrimPrefix(text, subject)
		if subject == "" {
			subject, access = "json()", ".get("+use[2]+")"
		}
		optional := lenient || strings.HasPrefix(access, ".exists(") || testsForNull(mapping, text)
		arguments := fmt.Sprintf("%q, %t", name, optional)
		if scope := rows.scope(); scope != scopeAll && !parsed[subject] {
			arguments += fmt.Sprintf(", %q", scope)
		}
		return fmt.Sprintf("%s.%s(%s)%s", subject, columnMethod, arguments, access)
	})
}

// TemplateForCSV is ForCSV for the interpolations in a text.
func TemplateForCSV(template string, rows Rows) string {
	return changeInterpolations(template, func(inside string) string { return ForCSV(inside, rows) })
}

func changeInterpolations(template string, change func(string) string) string {
	for _, at := range slices.Backward(message.Interpolations(template)) {
		inside := template[at.Start:at.End]
		if checked := change(inside); checked != inside && message.IsExpression(checked) {
			template = template[:at.Start] + checked + template[at.End:]
		}
	}
	return template
}

// requiredColumn matches a call that ForCSV has added for a column that is not optional, and captures it up to that argument.
var requiredColumn = regexp.MustCompile(`(\.` + columnMethod + `\(` + quoted + `, )false\b`)

// RequiresColumns reports whether a result of ForCSV can fail with a MissingColumnError.
func RequiresColumns(text string) bool { return requiredColumn.MatchString(text) }

// WithOptionalColumns returns a result of ForCSV in which every column is optional.
func WithOptionalColumns(text string) string {
	return requiredColumn.ReplaceAllString(text, "${1}true")
}

// MissingColumnError is the failure of an expression that reads a column which the row lacks.
type MissingColumnError struct {
	name string
	// onlyKey is set if the row looks like a removal of the setting changes.
	onlyKey bool
}

func (e *MissingColumnError) Error() string {
	if e.onlyKey {
		return fmt.Sprintf(`the row has no column %q, but only "key", like a removal of changes; test for @change == "removed", or append .or(null)`, e.name)
	}
	return fmt.Sprintf("the file or table has no column %q; correct the name, or append .or(null) if the column is optional", e.name)
}

func assigns(mappings, field string) bool { return assignmentOf(field).MatchString(mappings) }

func assignmentOf(field string) *regexp.Regexp {
	field = regexp.QuoteMeta(field)
	return regexp.MustCompile(`(?:^|\W)` + field + `"?(?:\.\S+)? += |"` + field + `"\s*:`)
}

func testsForNull(mapping, path string) bool {
	path = regexp.QuoteMeta(strings.TrimSuffix(path, ")")) + `\)?`
	return regexp.MustCompile(`\bnull\s*[=!]=\s*` + path + `(?:\W|$)|` + path + `(?:\s*[=!]=\s*null|\.type\(|\s*\{[^{}]*\bnull\s*=>)`).MatchString(mapping)
}

func registerColumns() {
	spec := bloblang.NewPluginSpec().Param(bloblang.NewStringParam("name")).Param(bloblang.NewBoolParam("optional")).
		Param(bloblang.NewStringParam("scope").Default(scopeAll))
	bloblang.MustRegisterAdvancedMethod(columnMethod, spec, func(args *bloblang.ParsedParams) (bloblang.AdvancedMethod, error) {
		arguments := args.AsSlice()
		name, optional, scope := arguments[0].(string), arguments[1].(bool), arguments[2].(string)
		return func(ctx *bloblang.ExecContext, function *bloblang.ExecFunction) (any, error) {
			return builtins.Target{Context: ctx, Function: function}.Call(func(value any) (any, error) {
				row, isObject := value.(map[string]any)
				if _, found := row[name]; found || !isObject {
					return value, nil
				}
				if scope == scopeAll {
					return withColumn(row, name, optional)
				}
				if isRow, lenient := inScope(builtins.PartOf(ctx), scope, name); isRow {
					return withColumn(row, name, optional || lenient)
				}
				return value, nil
			})
		}, nil
	})
}

// withColumn is for a row that has no column with exactly this name.
func withColumn(row map[string]any, name string, optional bool) (any, error) {
	var cells []any
	for column, cell := range row {
		if strings.EqualFold(column, name) {
			cells = append(cells, cell)
		}
	}
	switch {
	case len(cells) == 1:
		return map[string]any{name: cells[0]}, nil
	case optional:
		return row, nil
	}
	return nil, &MissingColumnError{name: name, onlyKey: len(row) == 1 && row["key"] != nil}
}
