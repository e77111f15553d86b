package interlok

import "github.com/understudy-ha/understudy/bootstrap/components/javascript"

// charsetKey is the metadata with the encoding of the content, which Interlok keeps beside the metadata.
const charsetKey = `"` + javascript.MetaCharset + `"`

// charsetIn returns Bloblang for the charset of a Content-Type, which fails if there is none.
func charsetIn(contentType string) string {
	return contentType + `.re_find_all_submatch("(?i)charset=\"?([\\w.:-]+)").index(0).index(1)`
}

// contentText returns Bloblang for the content as a string.
func contentText(s *scope) string {
	if s.charsetVaries {
		return "content().from_charset(@" + charsetKey + ").string()"
	}
	return payloadText
}

// asContent returns Bloblang for a string in the encoding of the message.
func asContent(s *scope, text string) string {
	if s.charsetVaries {
		return text + ".to_charset(@" + charsetKey + ")"
	}
	return text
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
