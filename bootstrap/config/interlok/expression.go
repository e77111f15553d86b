package interlok

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// Bloblang for the values that Interlok's expressions can name besides metadata.
const (
	payloadSize = "content().length().string()"
	uniqueID    = "@understudy_uuid"
)

// maxExpansions bounds the deferred values that one workflow expands, because values that use each other twice grow exponentially.
const maxExpansions = 2000

var (
	placeholder      = regexp.MustCompile(`%message\{([\w!$"#&%'*+,\-.:=\x00]+)\}`)
	otherPlaceholder = regexp.MustCompile(`%(?:env|sysprop|payload|payload_id|messageObject|asJSONString|resolveXml|resolveJson)\{`)
	plainKey         = regexp.MustCompile(`^[A-Za-z_]\w*$`)
)

// fragment is a constant text or, if code is set, a Bloblang expression and the verb that formats it.
type fragment struct{ text, code, verb string }

// expression returns Bloblang for a text in which Interlok resolves %message{}. Findings go to at.
func expression(s *scope, at *element, text string) string {
	return concatenate(fragments(s, at, text, false))
}

// multilineExpression is expression for the few options that Interlok resolves even if they have several lines.
func multilineExpression(s *scope, at *element, text string) string {
	return concatenate(fragments(s, at, text, true))
}

// interpolation is expression for a field with ${! } interpolations.
func interpolation(s *scope, at *element, text string) string {
	var out strings.Builder
	for _, f := range fragments(s, at, text, false) {
		if f.code == "" {
			out.WriteString(literal(f.text))
		} else {
			out.WriteString(interpolate(f.code))
		}
	}
	return out.String()
}

// fragments separates the placeholders of a text from what is between them.
func fragments(s *scope, at *element, text string, multiline bool) (all []fragment) {
	if other := otherPlaceholder.FindString(text); other != "" {
		at.gap("%s} is not supported", other)
	}
	if !multiline && strings.ContainsAny(text, "\r\n") {
		return []fragment{{text: text}}
	}
	end := 0
	for _, found := range placeholder.FindAllStringSubmatchIndex(text, -1) {
		before, key := text[end:found[0]], printable(s.resolve(text[found[2]:found[3]]))
		if strings.HasSuffix(before, "%message{") {
			at.gap("nested placeholders are not supported; write %%message{$$%s}", key)
		}
		if before != "" {
			all = append(all, fragment{text: before})
		}
		all, end = append(all, fragment{code: resolveKey(s, at, key), verb: "%v"}), found[1]
	}
	if end < len(text) {
		all = append(all, fragment{text: text[end:]})
	}
	return all
}

// concatenate returns Bloblang for the string that consists of the fragments.
func concatenate(all []fragment) string {
	if len(all) == 1 && all[0].verb == "%v" {
		return all[0].code
	}
	var constant, format string
	var arguments []string
	for _, f := range all {
		switch constant += f.text; {
		case f.code != "":
			format, arguments = format+f.verb, append(arguments, f.code)
		case strings.Contains(f.text, marker): // the value of a variable may have a %
			format, arguments = format+"%v", append(arguments, quote(f.text))
		default:
			format += strings.ReplaceAll(f.text, "%", "%%")
		}
	}
	if !slices.ContainsFunc(all, func(f fragment) bool { return f.code != "" }) {
		return quote(constant)
	}
	return quote(format) + ".format(" + strings.Join(arguments, ", ") + ")"
}

// resolveKey returns Bloblang for one placeholder. A missing key fails the message.
func resolveKey(s *scope, at *element, key string) string {
	switch strings.ToLower(key) {
	case "%payload":
		return contentText(s)
	case "%size":
		return payloadSize
	case "%uniqueid":
		return uniqueID
	case "adpparentguid", "adpnextmlemarkersequence":
		at.gap("the metadata %s, which Interlok sets itself, is not supported", key)
	}
	if t := s.flow.token; t != nil && t.key == key {
		at.gap("a token is supported only as the whole header Authorization of a request")
	}
	refuseEngineKey(at, key)
	return withDeferred(s, at, key, metadataValue(key)+".not_null()")
}

// withDeferred returns Bloblang that resolves the value of a key if that is one of the key's deferred values, and is otherwise plain.
//
// Interlok stores a configured value with %message{} as it is, and resolves it when another expression uses it. It does the same to text
// from a message, which lets a sender read metadata. Here only the texts of the configuration are resolved.
func withDeferred(s *scope, at *element, key, plain string) string {
	state, owners := &s.flow, []string{key}
	if strings.HasPrefix(key, "$$") {
		owners = slices.Sorted(maps.Keys(state.deferred))
	}
	var branches string
	for _, owner := range owners {
		for _, text := range state.deferred[owner] {
			if state.expansions++; slices.Contains(state.resolving, text) || state.expansions > maxExpansions {
				at.gap("the value %q of the metadata %s refers to itself, or to too many other values", text, owner)
				return plain
			}
			state.resolving = append(state.resolving, text)
			branches += "if " + metadataValue(key) + " == " + quote(text) + " { " + multilineExpression(s, at, text) + " } else "
			state.resolving = state.resolving[:len(state.resolving)-1]
		}
	}
	if branches == "" {
		return plain
	}
	return "(" + branches + "{ " + plain + " })"
}

// metadataValue returns Bloblang for the value of a key, which is null if it is missing. $$key stands for the key that is the value of key.
func metadataValue(key string) string {
	if pointer, indirect := strings.CutPrefix(key, "$$"); indirect {
		return "metadata(" + metadataValue(pointer) + ".not_null())"
	}
	if plainKey.MatchString(key) {
		return "@" + key
	}
	return "metadata(" + quote(key) + ")"
}

// wholeNumber are the methods that read a decimal integer. By itself, int64 takes 010 for an octal number.
const wholeNumber = `.re_replace_all("^([-+]?)0+(.)", "$1$2").int64()`

// setMetadata returns the line of a mapping that sets a key.
func setMetadata(at *element, key, code string) string {
	refuseEngineKey(at, key)
	switch {
	case key == "" || strings.HasPrefix(key, "$$"):
		at.gap("%q is not supported as the key of a new metadata value", key)
	case key == "adpstopprocessing" || key == "adpworkflowskipproducer":
		at.gap("setting %s is not supported; use stop-processing-service", key)
	case plainKey.MatchString(key):
		return "meta " + key + " = " + code
	}
	return "meta " + quote(key) + " = " + code
}

// engineKeys are the metadata whose values the engine replaces before it calls the producer or an error handler.
var engineKeys = []string{"message-id", "term", "possible-duplicate"}

// checkEngineKeys reports where a component that sends or handles a message would read one of engineKeys.
func checkEngineKeys(s *scope, component *element) {
	reads := func(e *element, key string) {
		if takesAnyKey(s) {
			refuseEngineKey(e, key)
		} else if slices.Contains(engineKeys, key) {
			e.differs("the metadata %s has the value that Understudy sets, even if the message came with another", key)
		}
	}
	component.walk(func(e *element) {
		if strings.HasSuffix(e.name, "metadata-key") || e.name == "code-key" || e.parent.kind() == "metadata-destination" {
			reads(e, e.value)
		}
		for _, key := range engineKeys {
			selects := e.kind() == "no-op-metadata-filter" || e.kind() == "regex-metadata-filter" && !e.has("include-pattern") ||
				e == component && strings.HasPrefix(e.kind(), "jms-")
			if e.name == "include-pattern" {
				selects, _ = regexp.MatchString(e.value, key) // the filter reports an invalid pattern
			}
			if selects && strings.Contains(e.value, key) {
				reads(e, key)
			} else if selects && takesAnyKey(s) {
				e.differs("a field or parameter named term, message-id or possible-duplicate is not passed on; store such names with a prefix")
			}
		}
	})
}

// takesAnyKey reports whether the sender of a message chooses keys of its metadata.
func takesAnyKey(s *scope) (found bool) {
	s.walk(func(e *element) {
		found = found || e.kind() == "json-to-metadata" && !e.has("metadata-prefix") ||
			e.kind() == "jetty-http-parameters-as-metadata" && !e.has("parameter-prefix")
	})
	return found
}

func refuseEngineKey(at *element, key string) {
	if slices.Contains(engineKeys, key) {
		at.gap("Understudy sets the metadata %s itself; use another key", key)
	}
}

// ownKeys returns the keys that a message can have here, but not in Interlok.
func ownKeys(s *scope) []string {
	keys := []string{"understudy-charset", "http_server_credentials", "understudy_uuid", "message-id"}
	if s.flow.inHandler {
		keys = append(keys, "error", "error-step")
	}
	return keys
}

// includesOwnKey reports whether an include-pattern of a filter matches one of ownKeys.
func includesOwnKey(s *scope, filter *element) (found bool) {
	filter.walk(func(e *element) {
		if e.name == "include-pattern" {
			found = found || slices.ContainsFunc(ownKeys(s), regexp.MustCompile(regexpAt(e, e.ownText(), searchKey)).MatchString)
		}
	})
	return found
}

// ownMetadata returns a pattern for the keys that Interlok does not have. Outside of an error handler, error is a key like any other.
func ownMetadata(s *scope) string {
	keys := `understudy[-_]|http_server_|message-id$`
	if s.flow.inHandler {
		keys += `|error$|error-step$`
	}
	return "^(" + keys + ")"
}

// metadataFilter returns Bloblang for the object of the metadata that pass the filter e. Without a filter, all of Interlok's keys pass.
func metadataFilter(s *scope, e *element) string {
	condition := filterCondition(e)
	if condition == "false" {
		return "{}"
	}
	if !strings.HasPrefix(condition, "m.key") || includesOwnKey(s, e) { // it begins with m.key if patterns name the keys to include
		condition = strings.TrimPrefix(condition+" && !m.key.re_match("+quote(ownMetadata(s))+")", "true && ")
	}
	return "metadata().filter(m -> " + condition + ")"
}

// filterCondition returns Bloblang that decides about the entry m.
func filterCondition(e *element) string {
	translate, found := choose(e, "metadata filter", map[string]func() []string{
		"no-op-metadata-filter":                func() []string { return nil },
		"remove-all-metadata-filter":           func() []string { return []string{"false"} },
		"discard-empty-values-metadata-filter": func() []string { return []string{`m.value != ""`} },
		"regex-metadata-filter":                func() []string { return patternConditions(e) },
		"composite-metadata-filter": func() (conditions []string) {
			for _, inner := range e.all("unique-id", "comments") {
				conditions = append(conditions, filterCondition(inner))
			}
			return conditions
		},
	})
	if !found {
		return "true"
	}
	return joinConditions(translate(), " && ", "true")
}

func patternConditions(e *element) (conditions []string) {
	for _, option := range [][2]string{{"include-pattern", ""}, {"exclude-pattern", "!"}} {
		var patterns []string
		for _, c := range e.each(option[0]) {
			pattern := regexpAt(c, c.ownText(), searchKey)
			if strings.HasPrefix(pattern, "(?") {
				pattern = "(?:" + pattern + ")"
			}
			patterns = append(patterns, pattern)
		}
		if len(patterns) > 0 {
			conditions = append(conditions, option[1]+"m.key.re_match("+quote(strings.Join(patterns, "|"))+")")
		}
	}
	return conditions
}

// joinConditions combines conditions with an operator; none is the result for an empty list.
func joinConditions(conditions []string, operator, none string) string {
	if len(conditions) == 0 {
		return none
	}
	return strings.Join(conditions, operator)
}
