package exact

import (
	"regexp"
	"slices"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/runtime/builtins"
)

var (
	fixedPositions = regexp.MustCompile(`^\((?:[\d\s,]|low:|high:)+\)$`)
	fixedPath      = regexp.MustCompile(`^\(\s*(?:path: *)?"[^"]+"\s*\)$`)
	plainPath      = regexp.MustCompile(`^[$@]?\w+(?:\.\w+)*$`)
	takesSeconds   = regexp.MustCompile(`^(?:ts_(?:format|strftime|tz|round|..._iso8601)|format_timestamp|timestamp$)`)
	takesCounts    = regexp.MustCompile(`^(?:index|slice|repeat|range|bytes)$`)
	textVariable   = regexp.MustCompile(`(?m)\blet +(\w+) *=.*\.string\(\)\s*$`)
	computedSlice  = regexp.MustCompile(`\.string\(\)\.slice\([^)]*[$@(]`)
	notCode        = regexp.MustCompile(`"""(?s:.*?)"""|` + quoted + `|#.*`)
	// otherContext matches code in which "this" may be another value.
	otherContext = regexp.MustCompile(`\bmatch\b|\.\w*\([^)]*\bthis\b`)
)

// units says where a mapping certainly counts characters, so that a position in bytes would not fit.
type units struct{ slicesText, searchesText bool }

func unitsOf(mapping string) units {
	code := notCode.ReplaceAllString(mapping, "")
	for _, variable := range textVariable.FindAllStringSubmatch(code, -1) {
		code = strings.ReplaceAll(code, "$"+variable[1]+".", ".string().")
	}
	return units{slicesText: computedSlice.MatchString(code), searchesText: strings.Contains(code, ".string().index_of(")}
}

// takesOperand reports whether a method is one of ours whose first argument must be a decimal number.
func takesOperand(name string) bool {
	return slices.Contains([]string{"plus", "minus", "times", "divided_by"}, name) && builtins.IsAdded(name)
}

// checkOfOperand returns the method that checks that argument.
func checkOfOperand(name string) string {
	if name == "divided_by" {
		return divisorMethod
	}
	return decimalMethod
}

// methodCall returns the rewritten call of a method, without its target.
func (d Dialect) methodCall(target, name string, arguments expression, u units) string {
	switch _, revised := revisions[name]; {
	case d == Benthos && (revised || name == "parse_json" || name == "format_xml"):
		name = string(d) + name
	case d == Benthos:
	case name == "index_of" && u.slicesText && !strings.HasSuffix(target, ".bytes()"):
		name = positionMethod
	case name == "slice" && (u.searchesText || fixedPositions.MatchString(arguments.source)) && !strings.HasSuffix(target, ".bytes()"):
		name = columnsMethod
	case (name == "map_each" || name == "filter") && readsFields(arguments.source):
		if plainPath.MatchString(target) { // errors name the last expression before the call
			name = "(_ -> " + target + ")." + name
		}
		name = listMethod + "()." + name
	case name == "sort_by" && cellKey.MatchString(arguments.text):
		name = sortCellsMethod
	case name == "sort" && arguments.text == "()" && listOfCells.MatchString(target):
		return sortCellsMethod + "(cell -> cell)"
	case hasForeignPattern(name, arguments.source):
		name = secondsMethod + "()." + patternMethod + "()." + name
	case (name == "ts_strptime" || name == "ts_parse") && isField(target):
		name = builtins.OfField + name
	case takesSeconds.MatchString(name):
		name = secondsMethod + "()." + name
	}
	return name + arguments.text
}

// isField reports whether a rewritten expression is a field, a column or metadata, and so no constant.
func isField(text string) bool {
	return plainPath.MatchString(text) && !numeral.MatchString(text) || cell.MatchString(text)
}

func (d Dialect) functionCall(name string, arguments expression) string {
	switch {
	case name == "random_int": // its bounds must be literals
		return name + arguments.source
	case (name == "file" || name == "file_rel") && !knownFile.MatchString(arguments.source):
		name = fileFunction
	case name == "range":
		name = string(d) + name
	case name == "json" && d == Own && fixedPath.MatchString(arguments.source):
		return "(" + digitsFunction + strings.ReplaceAll(arguments.source, "\n", "") + " | json" + arguments.source + ")"
	}
	return name + arguments.text
}

// readsFields reports whether the argument of map_each or filter reads a field of an element other than key and value.
func readsFields(arguments string) bool {
	code := notCode.ReplaceAllStringFunc(arguments, func(text string) string {
		if text == `"key"` || text == `"value"` {
			return strings.Trim(text, `"`)
		}
		return "text"
	})
	element := "this"
	if lambda := lambdaToken.FindStringSubmatch(strings.TrimLeft(code, "( \t\r\n")); lambda != nil {
		element = lambda[1]
	} else if strings.Contains(code, "->") || otherContext.MatchString(code) {
		return false
	}
	for _, use := range regexp.MustCompile(`[^\w.$@]`+element+`\.(\w+\(?)`).FindAllStringSubmatch(code, -1) {
		if field := use[1]; field != "key" && field != "value" && !strings.HasSuffix(field, "(") {
			return true
		}
	}
	return false
}

var (
	assignment      = regexp.MustCompile(`[ \t]=[ \t]`)
	otherAssignment = regexp.MustCompile(`(?m)(?:^|\{)[ \t]*(?:meta|let)[ \t]+(?:\w+[ \t]+)?=[ \t]`)
)

// SetsOnlyMetadata reports whether a mapping certainly assigns nothing but metadata and variables.
func SetsOnlyMetadata(mapping string) bool {
	code := notCode.ReplaceAllString(mapping, "text")
	return otherAssignment.MatchString(code) && !assignment.MatchString(otherAssignment.ReplaceAllString(code, ""))
}

// IsInternal reports whether a function or a method exists only for rewritten mappings.
func IsInternal(name string) bool {
	hasPrefix := strings.HasPrefix(name, "understudy_") || strings.HasPrefix(name, string(Benthos))
	return hasPrefix || name == columnsMethod || name == positionMethod || name == resultMethod
}
