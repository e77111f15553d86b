package bridge

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/redpanda-data/benthos/v4/public/bloblang"
	"github.com/redpanda-data/benthos/v4/public/service"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

var (
	// fieldReference matches a string, or captures the name in this.NAME and, if that is a method, its parenthesis.
	fieldReference = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\bthis\.(\w+|"[^"\\~.]+")(\()?`)
	// allowsAbsence matches an expression that provides for a missing field, and movesThis one in which "this" may be another value.
	allowsAbsence = regexp.MustCompile(`\.(?:or|exists)\(|[=!]=\s*null\b|(?:^|[^|"])\|[^|]`)
	movesThis     = regexp.MustCompile(`\bmatch\b|\.(?:map_each|filter|fold|any|all|sort_by)?\(`)
)

// ReadColumns declares that the expressions in an option get rows of a CSV file. A name then also finds a column in another letter case.
// With strict, a row without the column fails, unless the expression provides for that or a mapping in between assigns the field.
func (in *Instance) ReadColumns(option, between string, strict bool) {
	c := &columnReader{option: option, expressions: in.Config.Strings(option), required: map[string]bool{}}
	c.rewrite(func(expression, name string) string {
		assigned := strings.Contains(strings.ReplaceAll(between, `"`, ""), "root."+name+" ") || strings.Contains(between, strconv.Quote(name)+":")
		c.required[name] = c.required[name] || strict && !assigned && !allowsAbsence.MatchString(expression)
		return name
	})
	if i := slices.IndexFunc(in.expressions, func(e evaluator) bool { return e.option == option }); i >= 0 && len(c.required) > 0 {
		c.names = slices.Sorted(maps.Keys(c.required))
		in.expressions[i].bind = func(batch service.MessageBatch) func(int) ([]any, error) {
			return func(i int) ([]any, error) { return c.evaluate(batch[i]) }
		}
	}
}

// columnReader evaluates expressions with their names spelt as in the header. It is safe for concurrent use.
type columnReader struct {
	option      string
	expressions []string
	// names are the fields that the expressions read.
	names    []string
	required map[string]bool

	mu sync.Mutex // guards the following
	// mapping was compiled for spellings, which has the columns whose names differ.
	spellings map[string]string
	mapping   *bloblang.Executor
}

// rewrite returns the expressions with the name of each field replaced.
func (c *columnReader) rewrite(replace func(expression, name string) string) []string {
	all := slices.Clone(c.expressions)
	for i, expression := range all {
		if movesThis.MatchString(expression) {
			continue
		}
		all[i] = fieldReference.ReplaceAllStringFunc(expression, func(text string) string {
			match := fieldReference.FindStringSubmatch(text)
			if name := strings.Trim(match[1], `"`); name != "" && match[2] == "" {
				if column := replace(expression, name); column != name {
					return "this." + strconv.Quote(column)
				}
			}
			return text
		})
	}
	return all
}

func (c *columnReader) evaluate(m *service.Message) ([]any, error) {
	content, _ := message.Structured(m) // the expressions report other content
	row, isRow := content.(map[string]any)
	spellings := map[string]string{}
	for _, name := range c.names {
		if _, found := row[name]; found || !isRow {
			continue
		}
		alike := slices.DeleteFunc(slices.Collect(maps.Keys(row)), func(column string) bool { return !strings.EqualFold(column, name) })
		if len(alike) == 1 {
			spellings[name] = alike[0]
		} else if c.required[name] {
			return nil, fmt.Errorf("%s: the header of the CSV file has no column %q; correct the name, or append .or(null) if the column is optional", c.option, name)
		}
	}
	mapping, err := c.compile(spellings)
	if err != nil {
		return nil, err
	}
	return query(c.option, mapping, len(c.expressions), m)
}

func (c *columnReader) compile(spellings map[string]string) (_ *bloblang.Executor, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mapping == nil || !maps.Equal(spellings, c.spellings) {
		c.spellings = spellings
		c.mapping, err = parseExpressions(c.rewrite(func(_, name string) string { return cmp.Or(spellings[name], name) }))
	}
	return c.mapping, err
}
