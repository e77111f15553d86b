package exact

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/redpanda-data/benthos/v4/public/bloblang"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/builtins"
	"github.com/understudy-ha/understudy/bootstrap/components/runtime/message"
)

// An XML element is a list only if it repeats. For a single one, Benthos would count its children or its characters, iterate over its
// children, or give null for an index. This file makes these uses fail.

// elementsMethod precedes such a use.
const elementsMethod = "understudy_items"

// The kinds of use.
const (
	asIndexed = "index"
	// asList is map_each or filter, and asPairs one that may be meant for an object.
	asList, asPairs = "list", "pairs"
	// asCount is length, and asCountOrText one that may be meant for a text.
	asCount, asCountOrText = "count", "text"
)

// elementUse holds the arguments of elementsMethod.
type elementUse struct {
	name, kind string
	// inDocument is set if the target is certainly an element.
	inDocument bool
	// operator and limit are the comparison of a length with a constant. operator is "" without one.
	operator string
	limit    int64
	// orZero replaces the default 0 of a length, which would also catch the error of elementsMethod.
	orZero bool
}

const segment = `(?:[A-Za-z_]\w*|` + quoted + `)`

var (
	// elementsUse captures the start of a path, its fields, a default, their use as a list, and an assignment after that.
	elementsUse = regexp.MustCompile(notCode.String() + `|(\bparse_xml\([^()]*\)|[$@]\w+|\b[A-Za-z_]\w*)((?:\.\s*` + segment + `)*)` +
		`(\.or\(\[\]\)|\s*\|\s*\[\]\))?(\.\s*(?:length\(\)|map_each\(|filter\(|\d+\b))((?:\.(?:\d+|` + segment + `))*[ \t]+=[ \t])?`)
	segments = regexp.MustCompile(segment)
	// pathVariable captures a variable that is only a path, and the fields of that.
	pathVariable = regexp.MustCompile(`(?m)\blet +(\w+) *=.*?((?:\.` + segment + `)+)(?:\.or\(\[\]\)|\s*\|\s*\[\])?[ \t]*$`)
	statesLists  = regexp.MustCompile(`parse_xml\([^)]*\[`)
	// textName matches the usual names of elements whose length is that of a text, and captures the word.
	textName  = regexp.MustCompile(`(?i)(id|name|code|number|iban|bic|zip|date|title|text|description|comment|note|remark|street|city|phone|mail)$`)
	readsPair = regexp.MustCompile(`\b(?:key|value)\b`)

	// These match what can follow length(): a default, a comparison with a whole number, and the end of a value.
	zeroDefault = token(`\.(?:catch|or)\(0\)|[ \t]*\|[ \t]*0\b`)
	comparison  = token(`\)?[ \t]*([<>]=?|[=!]=)[ \t]*(\d{1,9})[ \t]*(?:[^-+*/%.\d \t]|$)`)
	valueEnd    = token(`(?:\.string\(\))?[ \t]*(?:[,}#\r\n]|$)`)
)

// Elements describes the input of a mapping.
type Elements struct {
	// Read is set if an earlier step has read XML, and Converted if the input is the result of that.
	Read, Converted bool
	// StatesLists is set if that step names the elements that can repeat.
	StatesLists bool
}

// ElementsAfter returns what follows from the text of an earlier step.
func ElementsAfter(text string) Elements {
	return Elements{Read: strings.Contains(text, "parse_xml("), StatesLists: statesLists.MatchString(text)}
}

// ForXML returns a mapping that fails if it reads a single element as a list.
func ForXML(mapping string, input Elements) string {
	own := ElementsAfter(mapping)
	if !input.Read && !own.Read {
		return mapping
	}
	variables := map[string]string{}
	for _, let := range pathVariable.FindAllStringSubmatch(mapping, -1) {
		variables["$"+let[1]] = let[2]
	}
	mayBeText := input.StatesLists || own.StatesLists || strings.Contains(mapping, ".type()")
	var out strings.Builder
	done := 0
	for _, at := range elementsUse.FindAllStringSubmatchIndex(mapping, -1) {
		if at[2] < 0 || at[10] >= 0 || mapping[at[2]] == '@' {
			continue
		}
		start, fields := mapping[at[2]:at[3]], mapping[at[4]:at[5]]
		isDocument := strings.HasPrefix(start, "parse_xml(") || start == "this" && input.Converted
		path := segments.FindAllString(variables[start]+fields, -1)
		if at[2] > 0 && mapping[at[2]-1] == '.' && !isDocument { // the path continues after an index or a call
			path = append([]string{start}, path...)
		}
		if len(path) == 0 || isDocument && len(path) == 1 { // the root cannot repeat
			continue
		}
		use := elementUse{name: strings.Trim(path[len(path)-1], `"`), kind: kindOfUse(mapping[at[8]:]), inDocument: isDocument}
		end := at[9]
		switch use.kind {
		case "":
			continue
		case asCount:
			defaultSize, looksLikeCount := use.readLength(mapping[:at[2]], mapping[end:])
			end += defaultSize
			if mayBeText || isNameOfText(path) && !looksLikeCount {
				use.kind = asCountOrText
			}
		}
		fmt.Fprintf(&out, "%s.%s(%q, %q, %t, %q, %d, %t)%s", mapping[done:at[8]], elementsMethod, use.name, use.kind, use.inDocument,
			use.operator, use.limit, use.orZero, mapping[at[8]:at[9]])
		done = end
	}
	return out.String() + mapping[done:]
}

// TemplateForXML is ForXML for the interpolations in a text.
func TemplateForXML(template string, input Elements) string {
	return changeInterpolations(template, func(inside string) string { return ForXML(inside, input) })
}

// kindOfUse classifies the use at the start of a text. It returns "" if that needs no elementsMethod.
func kindOfUse(use string) string {
	use = strings.TrimLeft(use, ". \t\r\n")
	switch {
	case strings.HasPrefix(use, "length"):
		return asCount
	case !strings.HasPrefix(use, "map_each") && !strings.HasPrefix(use, "filter"):
		return asIndexed
	}
	r := rewriter{rest: use[strings.IndexByte(use, '('):]}
	switch arguments := r.brackets("").source; {
	case readsFields(arguments): // listMethod precedes it
		return ""
	case readsPair.MatchString(arguments):
		return asPairs
	}
	return asList
}

// readLength sets the comparison and the default of a length from the text before its path and after its call. It returns the size of
// that default. A length looks like a count if it is a whole value, or is compared with 1.
func (u *elementUse) readLength(before, after string) (defaultSize int, looksLikeCount bool) {
	before = strings.TrimRight(strings.TrimSuffix(before, "content()."), " \t\r\n")
	if before != "" && strings.ContainsAny(before[len(before)-1:], "+-*/%") { // what follows applies to the calculation
		return 0, false
	}
	defaultSize = len(zeroDefault.FindString(after))
	u.orZero, after = defaultSize > 0, after[defaultSize:]
	if compared := comparison.FindStringSubmatch(after); compared != nil {
		u.operator = compared[1]
		u.limit, _ = strconv.ParseInt(compared[2], 10, 64) // at most nine digits
		return defaultSize, u.limit == 1
	}
	isAssigned := strings.HasSuffix(before, " =") || strings.HasSuffix(before, ":")
	return defaultSize, isAssigned && valueEnd.MatchString(after)
}

// isNameOfText reports whether a path ends with the usual name of one text, as order.id does, but not ids.id.
func isNameOfText(path []string) bool {
	word := strings.ToLower(textName.FindString(strings.Trim(path[len(path)-1], `"`)))
	return word != "" && (len(path) == 1 || !strings.Contains(strings.ToLower(path[len(path)-2]), word))
}

func registerElements() {
	text, flag := bloblang.NewStringParam, bloblang.NewBoolParam
	spec := bloblang.NewPluginSpec().Param(text("name")).Param(text("kind")).Param(flag("in_document")).
		Param(text("operator").Default("")).Param(bloblang.NewInt64Param("limit").Default(int64(0))).Param(flag("or_zero").Default(false))
	bloblang.MustRegisterAdvancedMethod(elementsMethod, spec, func(args *bloblang.ParsedParams) (bloblang.AdvancedMethod, error) {
		all := args.AsSlice()
		use := elementUse{all[0].(string), all[1].(string), all[2].(bool), all[3].(string), all[4].(int64), all[5].(bool)}
		return use.run, nil
	})
}

func (u *elementUse) run(ctx *bloblang.ExecContext, function *bloblang.ExecFunction) (any, error) {
	source := builtins.Target{Context: ctx, Function: function}
	value, err := source.Value()
	if err == nil && u.misreads(value) && (u.inDocument || hasElement(message.OutlineIn(builtins.PartOf(ctx)), u.name)) {
		if _, isObject := value.(map[string]any); isObject {
			return requireList(value, source)
		}
		return nil, fmt.Errorf("%s is one <%s>, but the mapping reads it as a list; name the element in the option lists, or call array() first; "+
			"to count characters, call string() first", source, u.name)
	}
	if err == nil {
		err = u.checkType(value, source)
	}
	if err != nil && u.orZero {
		return []any{}, nil
	}
	return value, err
}

// checkType refuses what the use would refuse. The error of that would name elementsMethod, and not the field.
func (u *elementUse) checkType(value any, source builtins.Target) (err error) {
	_, isObject := value.(map[string]any)
	_, isList := value.([]any)
	switch {
	case isObject || isList || u.kind == asIndexed:
	case u.kind == asList || u.kind == asPairs:
		_, err = requireList(value, source)
	case value == nil:
		err = source.Blame(errors.New("the value is missing or null, which has no length"))
	case !isText(value):
		err = source.Blame(errors.New("only a text, a list or an object has a length"))
	}
	return err
}

// misreads reports whether the use would misread a value, if that is an element.
func (u *elementUse) misreads(value any) bool {
	switch value := value.(type) {
	case nil, []any, []byte:
		return false
	case map[string]any:
		if u.kind == asPairs {
			return value["key"] != nil || value["value"] != nil // the mapping may mean these children
		}
		return !u.agrees(len(value))
	case string:
		return u.kind != asCountOrText && !u.agrees(utf8.RuneCountInString(value))
	}
	return u.kind != asCountOrText
}

// agrees reports whether the length of a value is compared, and gives the same result as a count of one element. An empty element counts
// as none.
func (u *elementUse) agrees(length int) bool {
	o := findOperator(u.operator)
	if o == nil {
		return false
	}
	holds := func(n int) bool { return slices.Contains(o.holds, cmp.Compare(int64(n), u.limit)) }
	return length == 0 || holds(length) == holds(1)
}

// hasElement reports whether an outline has an element other than its root.
func hasElement(outline, name string) bool {
	return strings.Contains(strings.TrimPrefix(outline, `{"`), `"`+name+`":`)
}
