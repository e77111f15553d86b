package interlok

import (
	"fmt"
	"regexp"
	"slices"
	"unicode/utf8"
)

const xmlDeclaration = `<?xml version="1.0" encoding="UTF-8"?>` + "\n"

// splitter returns Bloblang for the list of the pieces of a document, and the lines of a mapping that sets the metadata of each piece.
func splitter(s *scope, e *element, document string) (pieces string, prepare []string) {
	e.ignore("copy-object-metadata", "buffer-size")
	items := func() string {
		e.differs("a piece keeps its order of keys, and the JSON must be valid; Interlok reorders the keys, writes / as \\/, and accepts missing quotes")
		return document + ".json_items()"
	}
	translate, found := choose(e, "splitter", map[string]func() string{
		"no-op-splitter":      func() string { return "[" + document + "]" },
		"json-array-splitter": items,
		"large-json-array-splitter": func() string {
			e.differs("an item that is not an object is a piece too; Interlok drops it and all later items")
			return arrayItems(document)
		},
		"json-path-splitter": func() (inner string) {
			if source := dataInput(s, e.child("json-source")); source != "content()" {
				document = source
			}
			document += ".json_path(" + jsonPath(e.required("json-path")) + ")"
			if !e.has("message-splitter") {
				return items()
			}
			inner, prepare = splitter(s, e.child("message-splitter"), document)
			return inner
		},
		"line-count-splitter": func() string {
			const defaultLines = 10
			count, header := e.integer("split-on-line", defaultLines), e.integer("keep-header-lines", 0)
			if count < 1 || header < 0 {
				e.gap("split-on-line must be positive, and keep-header-lines not negative")
			}
			return fmt.Sprintf("%s.split_lines(count: %d, header: %d, skip_empty: %t)", document, count, header, e.boolean("ignore-blank-lines", false))
		},
		"xpath-message-splitter": func() string {
			e.only("encoding", "UTF-8")
			e.differs("a piece keeps the layout that it has in the document; Interlok indents it")
			names := xpathNamespaces(e)
			return document + ".xpath_xml(" + names.path(e.required("xpath")) + ", " + names.literal() + ").map_each(x -> " + quote(xmlDeclaration) + " + x)"
		},
		"split-by-metadata": func() string {
			list := storedValue(s, e.required("metadata-key")) + `.or("")`
			values := listValues(e, list)
			prepare = []string{setMetadata(e, e.required("split-metadata-key").ownText(),
				"if "+list+` != "" { `+values+".index(@currentSplitCount.int64() - 1) }")}
			return "if " + list + ` == "" { [` + document + "] } else { " + values + ".map_each(value -> " + document + ") }"
		},
	})
	if !found {
		return "[]", nil
	}
	if pieces = translate(); slices.Contains([]string{"no-op-splitter", "json-path-splitter", "split-by-metadata"}, e.kind()) {
		e.only("copy-metadata", "true")
	} else if !e.boolean("copy-metadata", true) {
		prepare = []string{`meta = metadata().filter(m -> m.key == "currentSplitCount" || m.key.re_match(` + quote(ownMetadata(s)) + "))"}
	}
	return pieces, prepare
}

// listValues returns Bloblang for the values between the separators of e. Like Java's split, it drops the empty ones at the end.
func listValues(e *element, list string) string {
	pattern, err := regexp.Compile(e.text("separator", ","))
	if err != nil {
		e.gap("%v", err)
		return "[]"
	}
	separator, complete := pattern.LiteralPrefix()
	if !complete || utf8.RuneCountInString(separator) != 1 {
		e.gap("only a separator of one character is supported")
	}
	return list + ".re_replace_all(" + quote(regexp.QuoteMeta(separator)+"+$") + `, "").(text -> if text == "" { [] } else { text.split(` + quote(separator) + ") })"
}
