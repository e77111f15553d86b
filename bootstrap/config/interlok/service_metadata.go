package interlok

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// metadataServices add, copy, check and remove metadata.
func metadataServices() map[string]service {
	return map[string]service{
		"add-metadata-service":                   addMetadata,
		"add-formatted-metadata-service":         addFormattedMetadata,
		"add-timestamp-metadata-service":         addTimestamp,
		"generate-unique-metadata-value-service": generateUniqueValue,
		"copy-metadata-service":                  copyMetadata,
		"regexp-metadata-service":                extractByRegexp,
		"metadata-key-to-upper-case":             renameKeys("uppercase"),
		"metadata-key-to-lower-case":             renameKeys("lowercase"),
		"validate-metadata-service": func(_ *scope, e *element) []step {
			var lines []string
			for _, c := range e.each("required-key") {
				key := c.ownText()
				lines = append(lines, "root = if "+metadataValue(key)+`.or("").trim() == "" { throw(`+quote("the metadata "+key+" is missing or blank")+") }")
			}
			return mappingOf(lines...)
		},
		"metadata-filter-service": func(s *scope, e *element) []step {
			return mappingOf("meta = metadata().filter(m -> " + filterCondition(e.child("filter")) + " || m.key.re_match(" + quote(ownMetadata(s)) + "))")
		},
		"metadata-appender-service": func(s *scope, e *element) []step {
			var values []string
			for _, key := range e.each("append-key") {
				values = append(values, storedValue(s, key)+`.or("")`)
			}
			return mappingOf(setMetadata(e, e.text("result-key", "metadata-appender-service"), joinConditions(values, " + ", `""`)))
		},
	}
}

// storedValue returns Bloblang for the value of the key in e, for a service that builds another value from it.
func storedValue(s *scope, e *element) string {
	refuseDeferred(s, e, e.ownText())
	return metadataValue(e.ownText())
}

// refuseDeferred reports a key whose placeholders would end up in a computed value, where they are no longer resolved.
func refuseDeferred(s *scope, at *element, key string) {
	if texts := s.flow.deferred[key]; len(texts) > 0 {
		at.gap("the metadata %s has the unresolved value %q, from which no other value can be built; set it with add-formatted-metadata-service",
			key, texts[0])
	}
}

func deferValues(s *scope, key string, texts ...string) {
	if s.flow.deferred == nil {
		s.flow.deferred = map[string][]string{}
	}
	for _, text := range texts {
		if !slices.Contains(s.flow.deferred[key], text) {
			s.flow.deferred[key] = append(s.flow.deferred[key], text)
		}
	}
}

func addMetadata(s *scope, e *element) []step {
	var lines, keys []string
	overwrite := e.boolean("overwrite", true)
	for _, c := range e.each("metadata-element") {
		key, text := c.required("key").ownText(), c.ref("value", "")
		if slices.Contains(keys, key) {
			c.differs("as in Interlok, only the first value for the key %s counts", key)
			continue
		}
		keys = append(keys, key)
		value := cmp.Or(map[string]string{"$UNIQUE_ID$": uniqueID, "$MSG_SIZE$": payloadSize}[s.resolve(text)], quote(text))
		if placeholder.MatchString(text) {
			deferValues(s, key, text)
		}
		if !overwrite {
			value = metadataValue(key) + ".or(" + value + ")"
		}
		lines = append(lines, setMetadata(c, key, value))
	}
	return mappingOf(lines...)
}

// copyMetadata reads all values before it writes one.
func copyMetadata(s *scope, e *element) []step {
	var lines, written []string
	for _, p := range e.pairs("metadata-keys") {
		from, to := metadataValue(p.key), p.at.text("value", "")
		if slices.Contains(written, p.key) {
			name := "before" + strconv.Itoa(len(written))
			lines, from = slices.Insert(lines, 0, "let "+name+" = "+from), "$"+name
		}
		deferValues(s, to, s.flow.deferred[p.key]...)
		lines, written = append(lines, setMetadata(p.at, to, "if "+from+" != null { "+from+" }")), append(written, to)
	}
	return mappingOf(lines...)
}

func extractByRegexp(s *scope, e *element) []step {
	var parts [][]string
	addEmpty := e.boolean("add-null-values", true)
	for _, query := range e.each("regexp-metadata-query") {
		key, source := query.required("metadata-key").ownText(), query.required("query-expression").ownText()
		pattern, otherwise := regexpAt(query, source, searchText), `""`
		if names := regexp.MustCompile(pattern).SubexpNames(); pattern != "" && (len(names) < 2 || names[1] == "end") {
			query.gap("the regular expression %s has no group", source)
		}
		if !query.boolean("allow-nulls", false) {
			otherwise = "throw(" + quote("the content has no match for the metadata "+key) + ")"
		}
		value := contentText(s) + ".re_find_object(" + quote(unnamedGroups.ReplaceAllString(pattern, "$1(")) + `).get("1").or(` + otherwise + ")"
		var lines []string
		if !addEmpty {
			lines, value = []string{"let found = " + value}, `if $found != "" { $found }`
		}
		parts = append(parts, append(lines, setMetadata(query, key, value)))
	}
	return inParts(s, parts)
}

// unnamedGroups matches the start of a named group, which re_find_object would not return under its number.
var unnamedGroups = regexp.MustCompile(`(^|[^\\])\(\?P?<\w+>`)

var formatVerb = regexp.MustCompile(`%(?:([1-9]\d?)\$)?(-?[1-9]\d{0,3})?(\.\d{1,4})?(.?)`)

// addFormattedMetadata translates a format of Java, whose arguments are all strings.
func addFormattedMetadata(s *scope, e *element) []step {
	formatter := e.child("element-formatter")
	withKey, _ := choose(formatter, "formatter", map[string]bool{"element-value-formatter": false, "element-key-and-value-formatter": true})
	var arguments, lines []string
	for _, key := range e.each("argument-metadata-key") {
		value := storedValue(s, key) + ".not_null()"
		if withKey {
			value = "(" + quote(key.ownText()+formatter.text("separator", "=")) + " + " + value + ")"
		}
		arguments = append(arguments, value)
	}
	var all []fragment
	next, used := 0, map[int]bool{}
	for _, f := range fragments(s, e, e.required("format-string").ownText(), false) {
		if f.code != "" {
			all = append(all, f)
			continue
		}
		texts := formatVerb.Split(f.text, -1)
		for i, verb := range formatVerb.FindAllStringSubmatch(f.text, -1) {
			all = append(all, fragment{text: texts[i]})
			if text, constant := map[string]string{"%%": "%", "%n": "\n"}[verb[0]]; constant {
				all = append(all, fragment{text: text})
				continue
			}
			n, err := strconv.Atoi(verb[1])
			if err != nil {
				next++
				n = next
			}
			if !strings.EqualFold(verb[4], "s") || n > len(arguments) {
				e.gap("%s in the format is not supported, or has no argument", verb[0])
				continue
			}
			used[n] = true
			all = append(all, fragment{code: arguments[n-1] + map[string]string{"S": ".uppercase()"}[verb[4]], verb: "%" + verb[2] + verb[3] + "v"})
		}
		all = append(all, fragment{text: texts[len(texts)-1]})
	}
	for i, argument := range arguments {
		if !used[i+1] {
			lines = append(lines, "let required = "+argument)
		}
	}
	return mappingOf(append(lines, setMetadata(e, e.required("metadata-key").ownText(), concatenate(all)))...)
}

func addTimestamp(s *scope, e *element) []step {
	key, format := e.text("metadata-key", "timestamp"), e.child("date-format-builder")
	value := generatedTime(e.child("timestamp-generator")) + readDateFormat(s, e, format, e.text("date-format", defaultDatePattern)).format
	if !e.boolean("always-replace", false) {
		value = metadataValue(key) + ".or(" + value + ")"
	}
	return mappingOf(setMetadata(e, key, value))
}

var timeOffset = regexp.MustCompile(`^(-?)P(?:(\d{1,5})D)?(?:T(?:(\d{1,6})H)?(?:(\d{1,8})M)?(?:(\d{1,9})S)?)?$`)

// generatedTime returns Bloblang for the time of a timestamp-generator, which may be absent.
func generatedTime(e *element) string {
	if _, found := choose(e, "timestamp generator", map[string]bool{"offset-timestamp-generator": true}); !found || e.text("offset", "") == "" {
		return "now()"
	}
	match := timeOffset.FindStringSubmatch(e.text("offset", ""))
	if match == nil {
		e.gap("only an offset in days, hours, minutes and seconds is supported, such as -P1DT12H")
		return "now()"
	}
	if match[2] != "" {
		e.differs("a day of the offset has 24 hours, also when daylight saving time begins or ends")
	}
	var seconds int64
	for i, unit := range []int64{24 * 60 * 60, 60 * 60, 60, 1} {
		n, _ := strconv.ParseInt(match[i+2], 10, 64) // an absent part is 0
		seconds += n * unit
	}
	return "(now().ts_unix_milli() / 1000 " + cmp.Or(match[1], "+") + " " + strconv.FormatInt(seconds, 10) + ")"
}

func generateUniqueValue(_ *scope, e *element) []step {
	value := "uuid_v4()"
	if generator := e.child("generator"); generator != nil {
		value, _ = choose(generator, "generator", map[string]string{"guid-generator": value, "safe-guid-generator": value + `.replace_all("-", "")`})
	}
	if key := e.text("metadata-key", ""); key != "" {
		return mappingOf(setMetadata(e, key, value))
	}
	return mappingOf("meta = metadata().assign({(" + value + "): " + value + "})")
}

func renameKeys(method string) service {
	return func(s *scope, e *element) []step {
		filter := e.child("keys-to-modify")
		if filter == nil {
			return nil
		}
		return mappingOf(
			"let chosen = "+metadataFilter(s, filter),
			"meta = metadata().filter(m -> !$chosen.keys().contains(m.key)).assign($chosen.map_each_key(key -> key."+method+"()))")
	}
}
