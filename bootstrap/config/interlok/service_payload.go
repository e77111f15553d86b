package interlok

import (
	"regexp"
	"strings"
)

// payloadServices build or encode the content, or move it to and from metadata.
func payloadServices() map[string]service {
	return map[string]service{
		"payload-from-template":         payloadFromTemplate,
		"payload-from-metadata-service": payloadFromTemplate,
		"base64-encode-service": func(_ *scope, e *element) []step {
			return mappingOf("root = content()" + base64Style(e, "style", "MIME").encode)
		},
		"base64-decode-service": func(_ *scope, e *element) []step {
			return mappingOf("root = content()" + base64Style(e, "style", "MIME").decode)
		},
		"payload-hashing-service": func(_ *scope, e *element) []step {
			return mappingOf(setMetadata(e, e.required("metadata-key").ownText(), "content()"+digest(e, "")))
		},
		"payload-to-metadata": func(s *scope, e *element) []step {
			e.only("metadata-target", "Standard")
			value := contentText(s)
			if style := base64Style(e, "encoding", "None"); style.encode != "" {
				value = "content()" + style.encode
			}
			return mappingOf(setMetadata(e, e.required("key").ownText(), value))
		},
		"metadata-to-payload": func(s *scope, e *element) []step {
			e.only("metadata-source", "Standard")
			key := e.required("key").ownText()
			decode := base64Style(e, "encoding", "None").decode
			lines := []string{"root = " + withDeferred(s, e, key, metadataValue(key)+".not_null()") + decode}
			if decode == "" { // Interlok writes UTF-8 too, but keeps the name of the former charset
				lines = append(lines, nowUTF8(s)...)
			}
			return mappingOf(lines...)
		},
		"utf8-bom-remover": func(*scope, *element) []step {
			return mappingOf(`root = content().trim_prefix("\ufeff")`)
		},
		"read-file-service": func(s *scope, e *element) []step {
			return mappingOf("root = " + fileContent(s, e.required("file-path")))
		},
	}
}

// payloadFromTemplate resolves the template, and then replaces each token in the result by the value of its key, if that exists.
func payloadFromTemplate(s *scope, e *element) []step {
	e.ignore("quiet")
	text := concatenate(fragments(s, e, e.ref("template", ""), e.boolean("multi-line-expression", e.kind() == "payload-from-template")))
	tokens := e.distinctPairs("metadata-tokens")
	if quotes := e.boolean("escape-backslash", e.boolean("quote-replacement", true)); !quotes && len(tokens) > 0 {
		e.gap("tokens are supported only with quote-replacement, because a value from the message must not refer to groups")
	}
	if len(tokens) == 0 {
		return mappingOf("root = " + asContent(s, text))
	}
	lines := []string{"let text = " + text}
	for _, p := range tokens {
		token, value := p.at.text("value", ""), metadataValue(p.key)
		replace := "replace_all(" + quote(token) + ", " + value + ")"
		if regexp.QuoteMeta(token) != token {
			pattern := regexp.MustCompile(regexpAt(p.at, token, replaceText))
			checkReplaceAll(p.at, pattern)
			replacement := withLineEnd([]fragment{{code: value + `.replace_all("$", "$$")`, verb: "%v"}}, pattern)
			replace = "re_replace_all(" + quote(pattern.String()) + ", " + concatenate(replacement) + ")"
		}
		lines = append(lines, "let text = if "+value+" != null { $text."+replace+" } else { $text }")
	}
	return mappingOf(append(lines, "root = "+asContent(s, "$text"))...)
}

// fixedPath returns the path of the local file that e names.
func fixedPath(s *scope, e *element) string {
	if e == nil {
		return ""
	}
	if strings.Contains(e.ownRef(), "%message{") {
		e.gap("a file that the message chooses is not supported")
	}
	return s.path(e)
}

func fileContent(s *scope, e *element) string { return "file(" + quote(fixedPath(s, e)) + ", true)" }

// inputFile returns the element with the URL of a file-data-input-parameter.
func inputFile(e *element) *element {
	if destination := e.child("destination"); destination.kind() == "configured-destination" || destination.kind() == "configured-produce-destination" {
		return destination.required("destination")
	} else if destination != nil {
		destination.unsupported("this destination is not supported")
		return nil
	}
	return e.required("url")
}

// dataInput returns Bloblang for a data input parameter, which is the content if it is absent.
func dataInput(s *scope, e *element) string {
	translate, found := choose(e, "input parameter", map[string]func() string{
		"string-payload-data-input-parameter": func() string { return "content()" },
		"metadata-data-input-parameter":       func() string { return metadataValue(e.text("metadata-key", "sourceKey")) + ".not_null()" },
		"constant-data-input-parameter":       func() string { return multilineExpression(s, e, e.ref("value", "")) },
		"file-data-input-parameter":           func() string { return fileContent(s, inputFile(e)) },
	})
	if !found {
		return "content()"
	}
	return translate()
}

// constantInput returns the text of a data input parameter that is a path or a program, and so must not depend on the message.
func constantInput(e *element) string {
	if e.kind() != "constant-data-input-parameter" {
		e.unsupported("only constant-data-input-parameter is supported here")
		return ""
	}
	text := withConstants(e, e.required("value").ownText(), (*element).ownText)
	if placeholder.MatchString(text) {
		e.gap("%%message{} is not supported here, because text from a message would be evaluated")
	}
	return text
}

// dataOutput returns the lines of a mapping that store a value in a data output parameter, which is the content if it is absent.
func dataOutput(s *scope, e *element, value string) string {
	if e.kind() == "metadata-data-output-parameter" {
		return setMetadata(e, e.text("metadata-key", "destinationKey"), value)
	}
	if e.kind() != "string-payload-data-output-parameter" {
		e.unsupported("this output parameter is not supported")
	}
	e.only("content-encoding", "UTF-8")
	if e.has("content-encoding") {
		return strings.Join(append([]string{"root = " + value}, nowUTF8(s)...), "\n")
	}
	return "root = " + asContent(s, value)
}
