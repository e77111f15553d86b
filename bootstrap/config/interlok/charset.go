package interlok

import (
	"strings"

	"github.com/understudy-ha/understudy/bootstrap/components/steps/javascript"
)

// charsetKey is the metadata with the encoding of the content, which Interlok keeps beside the metadata.
const charsetKey = `"` + javascript.MetaCharset + `"`

// charsetIn returns Bloblang for the charset of a Content-Type, which fails if there is none.
func charsetIn(contentType string) string {
	return contentType + `.re_find_all_submatch("(?i)charset=\"?([\\w.:-]+)").index(0).index(1)`
}

// inUTF8 returns Bloblang for a data input in UTF-8. Only the content can have another encoding.
func inUTF8(s *scope, input string) string {
	if s.charsetVaries && input == "content()" {
		return "content().from_charset(@" + charsetKey + ")"
	}
	return input
}

// contentText returns Bloblang for the content as a string.
func contentText(s *scope) string { return inUTF8(s, "content()") + ".string()" }

// asContent returns Bloblang for a string in the encoding of the message.
func asContent(s *scope, text string) string {
	if s.charsetVaries {
		return text + ".to_charset(@" + charsetKey + ")"
	}
	return text
}

// nowUTF8 returns the lines of a mapping that correct the message's encoding, if it has one, after the content was written in UTF-8.
func nowUTF8(s *scope) []string {
	if !s.charsetVaries {
		return nil
	}
	return []string{"meta " + charsetKey + " = if @" + charsetKey + ` != null { "UTF-8" }`}
}

// onUTF8 returns steps that replace the content, preceded by its conversion to UTF-8 if it can have another encoding. With back, the
// result is converted to that encoding; without, it stays UTF-8.
func onUTF8(s *scope, steps []step, back bool) []step {
	if !s.charsetVaries {
		return steps
	}
	steps = append(mappingOf("root = "+inUTF8(s, "content()")), steps...)
	result := "content()"
	if s.flow.lenient { // a failure must leave the content in its encoding
		result = "@subflow_results.index(0).content"
	}
	after := append([]string{"root = " + result}, nowUTF8(s)...)
	if back {
		after = []string{"root = " + asContent(s, result)}
	}
	if s.flow.lenient {
		return []step{{kind: "subflow", config: fields("processors", steps, "join_mapping", strings.Join(after, "\n"))}}
	}
	return append(steps, mapping(after...))
}

// charsetSuffix returns Bloblang for what Interlok appends to a content type; "" if the messages of this workflow have no charset.
func charsetSuffix(s *scope) string {
	declared := ""
	if s.charset != "" {
		declared = "; charset=" + s.charset
	}
	switch {
	case s.charsetVaries:
		return `("; charset=" + @` + charsetKey + ").catch(" + quote(declared) + ")"
	case declared != "":
		return quote(declared)
	}
	return ""
}
