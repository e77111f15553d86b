package exact

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/redpanda-data/benthos/v4/public/bloblang"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

// The calls that are added to a mapping whose input is known to come from CSV or XML.
const (
	// columnMethod returns a row in which a column has the name that the mapping uses.
	columnMethod = "understudy_column"
	// elementsMethod precedes length() or an index. For a single element, Benthos would count its children, or give null.
	elementsMethod = "understudy_items"
)

const elementPath = `(?:\.(?:[A-Za-z_]\w*|` + quoted + `)){2,}`

var (
	// columnUse captures the name in this.NAME, and what makes it a method or the target of an assignment.
	columnUse = regexp.MustCompile(notCode.String() + `|[.$@]this\b|\bthis\.(\w+|"[^"\\~.]+")(\(|[\w.]*[ \t]+=[ \t])?`)
	// otherObjects matches a mapping in which "this" may be an object other than its input.
	otherObjects = regexp.MustCompile(`\.(?:parse_json|parse_yaml|apply)?\(|\.(?:map_each|filter|all|any|sort_by)\(\s*this\b`)
	// elementsUse captures the start of a path, its elements, and their use as a list.
	elementsUse = regexp.MustCompile(notCode.String() + `|\b(this|parse_xml\([^()]*\))(` + elementPath + `)(\.length\(\)|\.\d+\b)`)
)

// ForCSV returns a mapping for a row of a CSV file. this.NAME finds its column in any letter case, and fails if there is none, unless
// the mapping tests it for null.
func ForCSV(mapping string) string {
	return columnUse.ReplaceAllStringFunc(mapping, func(text string) string {
		use := columnUse.FindStringSubmatch(text)
		if use[1] == "" || use[2] != "" {
			return text
		}
		path := regexp.QuoteMeta(text)
		tested := regexp.MustCompile(`\bnull\s*[=!]=\s*` + path + `(?:\W|$)|` + path + `(?:\s*[=!]=\s*null|\.type\(|\s*\{[^{}]*\bnull\s*=>)`).MatchString(mapping)
		return fmt.Sprintf("this.%s(%q, %t).%s", columnMethod, strings.Trim(use[1], `"`), tested || otherObjects.MatchString(mapping), use[1])
	})
}

// ForXML returns a mapping that fails if it counts or indexes a single element. That applies to the result of parse_xml, and to "this"
// if the input is converted XML.
func ForXML(mapping string, converted bool) string {
	return elementsUse.ReplaceAllStringFunc(mapping, func(text string) string {
		use := elementsUse.FindStringSubmatch(text)
		if use[1] == "" || use[1] == "this" && !converted {
			return text
		}
		return use[1] + use[2] + "." + elementsMethod + "()" + use[3]
	})
}

func registerOrigins() {
	registerHook(elementsMethod, func(value any, source message.Target) (any, error) {
		if _, isObject := value.(map[string]any); isObject {
			return requireList(value, source)
		}
		return value, nil
	})
	spec := bloblang.NewPluginSpec().Param(bloblang.NewStringParam("name")).Param(bloblang.NewBoolParam("optional"))
	bloblang.MustRegisterMethodV2(columnMethod, spec, func(args *bloblang.ParsedParams) (bloblang.Method, error) {
		name, err := args.GetString("name")
		if err != nil {
			return nil, err
		}
		optional, err := args.GetBool("optional")
		return func(value any) (any, error) { return withColumn(value, name, optional) }, err
	})
}

func withColumn(value any, name string, optional bool) (any, error) {
	row, isRow := value.(map[string]any)
	if _, found := row[name]; found || !isRow {
		return value, nil
	}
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
		return value, nil
	}
	return nil, fmt.Errorf("the header of the CSV file has no column %q; correct the name, or append .or(null) if the column is optional", name)
}
