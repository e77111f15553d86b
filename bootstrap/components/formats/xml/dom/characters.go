package dom

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Space has the characters that are white space in XML.
const Space = " \t\r\n"

const (
	cdataStart = "<![CDATA["
	cdataEnd   = "]]>"
)

// IsSpace reports whether a character is white space in XML.
func IsSpace(r rune) bool { return r == ' ' || r == '\n' || r == '\t' || r == '\r' }

func isChar(r rune) bool {
	return r >= 0x20 && r <= 0xD7FF || IsSpace(r) || r >= 0xE000 && r <= 0xFFFD || r >= 0x10000 && r <= unicode.MaxRune
}

// IndexIllegal returns the offset of the first character that XML cannot hold, or -1. The text must be valid UTF-8.
func IndexIllegal(text string) int {
	for i, r := range text {
		if !isChar(r) {
			return i
		}
	}
	return -1
}

func isNameStart(r rune) bool {
	if r < utf8.RuneSelf {
		return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r == '_'
	}
	return r >= 0xC0 && r <= 0x2FF && r != 0xD7 && r != 0xF7 || r >= 0x370 && r <= 0x1FFF && r != 0x37E || r == 0x200C || r == 0x200D ||
		r >= 0x2070 && r <= 0x218F || r >= 0x2C00 && r <= 0x2FEF || r >= 0x3001 && r <= 0xD7FF || r >= 0xF900 && r <= 0xFDCF ||
		r >= 0xFDF0 && r <= 0xFFFD || r >= 0x10000 && r <= 0xEFFFF
}

func isNamePart(r rune) bool {
	return isNameStart(r) || r >= '0' && r <= '9' || r == '-' || r == '.' || r == 0xB7 || r >= 0x300 && r <= 0x36F || r == 0x203F || r == 0x2040
}

// NCNameLength returns the length of the name without a colon that a text starts with, or 0.
func NCNameLength(text string) int {
	for i, r := range text {
		if i == 0 && !isNameStart(r) || !isNamePart(r) {
			return i
		}
	}
	return len(text)
}

// QNameLength returns the length of the name, with or without a prefix, that a text starts with, or 0.
func QNameLength(text string) int {
	length := NCNameLength(text)
	if length > 0 && length < len(text) && text[length] == ':' {
		if local := NCNameLength(text[length+1:]); local > 0 {
			return length + 1 + local
		}
	}
	return length
}

// IsQName reports whether a text can be the name of an element or attribute.
func IsQName(text string) bool {
	return text != "" && QNameLength(text) == len(text) && utf8.ValidString(text)
}

// reference decodes the character reference or predefined entity that a text starts with. length is 0 if there is none.
func reference(text string) (r rune, length int) {
	end := strings.IndexByte(text, ';')
	if end < 0 {
		return 0, 0
	}
	switch name := text[1:end]; name {
	case "amp":
		r = '&'
	case "lt":
		r = '<'
	case "gt":
		r = '>'
	case "quot":
		r = '"'
	case "apos":
		r = '\''
	default:
		digits, numeric := strings.CutPrefix(name, "#")
		base := 10
		if hex, is := strings.CutPrefix(digits, "x"); is {
			digits, base = hex, 16
		}
		code, err := strconv.ParseUint(digits, base, 31)
		if r = rune(code); !numeric || err != nil || !isChar(r) {
			return 0, 0
		}
	}
	return r, end + 1
}

// decodeValue resolves references and CDATA sections in the checked source of a node, and normalises its white space (XML 1.0, sections
// 2.11 and 3.3.3).
func decodeValue(source string, kind Kind, f flags) string {
	if f&escaped != 0 {
		source = unescape(source, kind)
	}
	if f&tokenized != 0 {
		return strings.Join(strings.FieldsFunc(source, func(r rune) bool { return r == ' ' }), " ")
	}
	return source
}

func unescape(source string, kind Kind) string {
	var out strings.Builder
	out.Grow(len(source))
	literal := kind == Comment || kind == ProcessingInstruction
	for i := 0; i < len(source); i++ {
		switch c := source[i]; {
		case c == '&' && !literal:
			r, length := reference(source[i:])
			out.WriteRune(r)
			i += length - 1
		case c == '<' && !literal:
			literal = true
			i += len(cdataStart) - 1
		case c == ']' && literal && kind == Text && strings.HasPrefix(source[i:], cdataEnd):
			literal = false
			i += len(cdataEnd) - 1
		case c == '\r' && strings.HasPrefix(source[i:], "\r\n"):
		case kind >= Attribute && IsSpace(rune(c)):
			out.WriteByte(' ')
		case c == '\r':
			out.WriteByte('\n')
		default:
			out.WriteByte(c)
		}
	}
	return out.String()
}

// AppendEscaped appends a text so that a parser reads it back unchanged, both as character data and as an attribute value. The result
// has no line breaks.
func AppendEscaped(out []byte, text string) []byte {
	for i := range len(text) {
		switch c := text[i]; c {
		case '&':
			out = append(out, "&amp;"...)
		case '<':
			out = append(out, "&lt;"...)
		case '>':
			out = append(out, "&gt;"...)
		case '"':
			out = append(out, "&#34;"...)
		case '\'':
			out = append(out, "&#39;"...)
		case '\t':
			out = append(out, "&#x9;"...)
		case '\n':
			out = append(out, "&#xA;"...)
		case '\r':
			out = append(out, "&#xD;"...)
		default:
			out = append(out, c)
		}
	}
	return out
}
