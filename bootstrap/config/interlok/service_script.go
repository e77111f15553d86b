package interlok

import (
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/steps/javascript"
)

// scriptServices run scripts and expressions.
func scriptServices() map[string]service {
	return map[string]service{
		"expression-service": calculateParameters,
		"freeform-expression-service": func(s *scope, e *element) []step {
			return storeResult(s, e, calculation(s, e, e.required("algorithm").ownText(), nil))
		},
	}
}

var (
	parameterEquals = regexp.MustCompile(`(\$\d)\.equals\((\$\d)\)`)
	parameterName   = regexp.MustCompile(`\$\d+`)
)

// calculateParameters translates expression-service, whose parameters are floating-point numbers, and whose result is rounded.
func calculateParameters(s *scope, e *element) []step {
	var operands []string
	for _, parameter := range e.child("parameters").all() {
		operands = append(operands, dataInput(s, parameter))
	}
	algorithm := parameterEquals.ReplaceAllString(e.required("algorithm").ownText(), "($1 == $2)")
	formatter := e.child("result-formatter")
	asIs, _ := choose(formatter, "result formatter", map[string]bool{"numerical-result-formatter": false, "boolean-result-formatter": true})
	if strings.Contains(algorithm, "/") || asIs && !strings.ContainsAny(algorithm, "<=>") {
		algorithm = parameterName.ReplaceAllString(algorithm, "($0 * 1.0)")
	}
	if !asIs {
		algorithm = "round(" + algorithm + ")"
	}
	return storeResult(s, e, calculation(s, e, algorithm, operands))
}

func storeResult(s *scope, e *element, value string) []step {
	if result := e.child("result"); result != nil {
		return mappingOf(dataOutput(s, result, value+".string()"))
	}
	return mappingOf("meta expressionResult = " + value + ".string()")
}

// scriptText returns the script of a service. A file that cannot be read is a gap, because its calls cannot be checked.
func scriptText(s *scope, e *element) string {
	if e.kind() == "embedded-scripting-service" {
		return e.text("script", "")
	}
	text, err := os.ReadFile(s.resolve(fixedPath(s, e.required("script-filename"))))
	if err != nil {
		e.gap("the script cannot be checked: %v", err)
	}
	return string(text)
}

var (
	scriptLiteral = regexp.MustCompile(`"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|//.*|/\*(?s:.*?)\*/`)
	messageMember = regexp.MustCompile(`(?:^|[^.\w$])(message\s*(?:\.\s*(\w+)|\[))`)
	// javaInScript matches Java's classes, Nashorn's functions, and those methods of Java's strings and maps that the service lacks.
	javaInScript = regexp.MustCompile(`(?:^|[^.\w$])(?:(?:Java|Packages|java|javax|com|org)\s*\.|(?:JavaImporter|importClass|importPackage|load|exit|quit)\s*\()|` +
		`\.(?:isBlank|matches|replaceAll|replaceFirst|getBytes|compareToIgnoreCase|hashCode|length|toCharArray|strip|keySet|entrySet|getOrDefault)\s*\(`)
	storedKey   = regexp.MustCompile(`\.add(?:Metadata|MessageHeader)\s*\(\s*["']([\w-]+)["']`)
	nextService = regexp.MustCompile(`setNextServiceId\s*\(\s*(?:"([^"\\]*)"\s*\)|'([^'\\]*)'\s*\))?`)
)

func checkScript(e *element, script string) {
	if _, err := javascript.Compile(script); err != nil {
		e.gap("%v", err)
	}
	code := scriptLiteral.ReplaceAllString(script, `""`)
	for _, member := range messageMember.FindAllStringSubmatch(code, -1) {
		if !slices.Contains(javascript.Methods(), member[2]) {
			e.gap("the script uses %s, which is not supported", member[1])
		}
	}
	for _, use := range javaInScript.FindAllString(code, -1) {
		e.gap("the script uses Java, which is not supported: %s", strconv.Quote(strings.TrimSpace(use)))
	}
}

// afterScript checks the keys that a script sets, and returns the step that acts on those with which it stops the processing.
func afterScript(s *scope, e *element, script string) []step {
	for _, call := range storedKey.FindAllStringSubmatch(script, -1) {
		refuseEngineKey(e, call[1])
	}
	if s.flow.lenient && (strings.Contains(script, "setContent") || strings.Contains(script, "setStringPayload")) {
		e.differs("after an exception the message keeps the metadata that the script has set, but not the content")
	}
	const unequal = "adpstopprocessing and adpworkflowskipproducer are supported only together"
	stops, skips := strings.Contains(script, "adpstopprocessing"), strings.Contains(script, "adpworkflowskipproducer")
	if stops != skips {
		e.gap(unequal)
	}
	if !stops {
		return nil
	}
	s.flow.stops++
	return mappingOf(`let stops = @adpstopprocessing == "true"`,
		`root = if $stops != (@adpworkflowskipproducer == "true") { throw(`+quote(unequal)+`) } else if $stops { deleted() }`)
}

func routeByScript(s *scope, e *element, ids []string) ([]step, []route) {
	language := e.required("language").ownText()
	if !slices.Contains([]string{"javascript", "js", "ecmascript", "nashorn", "graal.js"}, strings.ToLower(language)) {
		e.unsupported("scripts in %s are not supported, only JavaScript", language)
		return nil, nil
	}
	e.boolean("branching-enabled", false) // the collection around the service reads it
	script, config := scriptText(s, e), fields("interlok", true)
	s.charsetVaries = true
	checkScript(e, script)
	if e.kind() == "scripting-service" {
		config.set("file", fixedPath(s, e.child("script-filename")))
	} else {
		config.set("code", strings.TrimSpace(e.ref("script", ""))+"\n")
	}
	steps, calls := append([]step{{kind: "javascript", config: config}}, afterScript(s, e, script)...), nextService.FindAllStringSubmatch(script, -1)
	if len(calls) == 0 {
		return steps, nil
	}
	var routes []route
	next, forget := metadataValue(javascript.MetaNextService), []string{"meta " + javascript.MetaNextService + " = deleted()"}
	for _, id := range ids {
		if slices.ContainsFunc(calls, func(call []string) bool { return call[1]+call[2] == id || !strings.HasSuffix(call[0], ")") }) {
			routes = append(routes, route{check: next + " == " + quote(id), target: id, assignments: forget})
		}
	}
	if inCollection(e) && e.boolean("branching-enabled", false) {
		routes = append(routes, route{check: next + `.or("") != ""`, failure: `"there is no service " + ` + next})
	}
	return steps, append(routes, route{check: "true", assignments: forget})
}
