package spec

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"html"
	"regexp"
	"strings"

	"github.com/understudy-ha/understudy/internal/stabletext"
)

// The translation of an adapter.xml cannot refer to a variable as a whole if Interlok would trim its value, or resolve entities or
// placeholders in it. It refers to the pieces between the placeholders instead, which each node derives from its own value.

const inBraces = `\{(?:[^{}]|\{[^{}]*\})*\}`

var (
	// XMLEntity matches what an XML parser replaces.
	XMLEntity = regexp.MustCompile(`&(?:amp|lt|gt|quot|apos|#\d+|#x[[:xdigit:]]+);`)
	// Placeholder matches what Interlok resolves. It stays in the translation, so it must not match similar text in a password.
	Placeholder = regexp.MustCompile(`(?:\$|%(?:message|env|sysprop|payload|payload_id|messageObject|asJSONString|resolveXml|resolveJson))` +
		inBraces + `|\$(?:UNIQUE_ID|MSG_SIZE)\$`)
	// CustomPlaceholder replaces Placeholder if the properties change the syntax of variables.
	CustomPlaceholder = regexp.MustCompile(`[%$]\w*` + inBraces + `|\$[A-Z_]+\$`)
	notInName         = regexp.MustCompile(`[^\w.]`)
	pieceName         = regexp.MustCompile(`piece\d+_[\w.]+`)
)

// ParsedAsXML returns a value as the XML parser reads it: Interlok replaces variables before it parses the file.
func ParsedAsXML(value string, inCDATA bool) string {
	if inCDATA {
		return value
	}
	return XMLEntity.ReplaceAllStringFunc(value, html.UnescapeString)
}

// ReplacePieces replaces the texts between the placeholders in the value of a variable. The name of a piece depends on the placeholders,
// so it is undefined on a node whose value has others.
func ReplacePieces(name, value string, inCDATA bool, placeholder *regexp.Regexp, replace func(name, piece string) string) string {
	value = ParsedAsXML(value, inCDATA)
	placeholders, out := placeholder.FindAllString(value, -1), []string{}
	pieces := placeholder.Split(value, -1)
	shape := stabletext.Appendf(nil, "%q %q %t", name, placeholders, inCDATA)
	for _, piece := range pieces {
		shape = fmt.Append(shape, piece == "")
	}
	for i, piece := range pieces {
		if piece != "" {
			out = append(out, replace(fmt.Sprintf("piece%d_%.3x.%s", i+1, sha256.Sum256(shape), notInName.ReplaceAllString(name, "_")), piece))
		}
		if i < len(placeholders) {
			out = append(out, placeholders[i])
		}
	}
	return strings.Join(out, "")
}

// piecesIn returns the names of the pieces that an adapter file refers to, as one text.
func piecesIn(adapter []byte) []byte { return bytes.Join(pieceName.FindAll(adapter, -1), []byte(" ")) }

// addPieces defines those pieces of a value that are in used, a result of piecesIn.
func (v Variables) addPieces(used []byte, name, value string) {
	define := func(name, piece string) string {
		if bytes.Contains(used, []byte(name)) {
			v[name] = piece
		}
		return ""
	}
	for _, inCDATA := range []bool{false, true} {
		ReplacePieces(name, value, inCDATA, Placeholder, define)
		ReplacePieces(name, value, inCDATA, CustomPlaceholder, define)
	}
}

// pieces returns those that an adapter file refers to, of the values as Interlok reads them. v must not be expanded yet.
func (v Variables) pieces(adapter []byte) Variables {
	trimmed, found, used := Variables{}, Variables{}, piecesIn(adapter)
	for name, value := range v {
		trimmed[name] = strings.TrimFunc(value, func(r rune) bool { return r <= ' ' })
	}
	if trimmed.Expand() == nil { // the caller gets the same error
		for name, value := range trimmed {
			found.addPieces(used, name, value)
		}
	}
	return found
}
