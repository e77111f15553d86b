package cli

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/understudy-ha/understudy/bootstrap/adapter/ports"
	"github.com/understudy-ha/understudy/bootstrap/management/control"
)

// Senders choose much of what a command shows: ids, names of files, headers, and what an error quotes of them. On a terminal such text
// must stay text: it moves no cursor, changes no colour and begins no line of its own.

// visible escapes unprintable characters in Go's syntax, as \n or \x1b, except those in keep.
func visible(text, keep string) string {
	if !strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' }) {
		return text
	}
	hidden := func(r rune) bool { return !unicode.IsPrint(r) && !strings.ContainsRune(keep, r) }
	if strings.IndexFunc(text, hidden) < 0 && utf8.ValidString(text) {
		return text
	}
	var out strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		if hidden(r) || r == utf8.RuneError && size == 1 {
			quoted := strconv.Quote(text[:size])
			out.WriteString(quoted[1 : len(quoted)-1])
		} else {
			out.WriteString(text[:size])
		}
		text = text[size:]
	}
	return out.String()
}

// visibleLines returns a content for a terminal. Each segment of HL7 gets a line, unless the message has line feeds, which would look the same.
func visibleLines(content string) string {
	if strings.HasPrefix(content, "MSH") && !strings.Contains(content, "\n") {
		content = strings.ReplaceAll(content, "\r", "\n")
	}
	return visible(strings.TrimRight(strings.ReplaceAll(content, "\r\n", "\n"), "\n"), "\n\t")
}

// isBinary reports whether a content is neither UTF-8 nor text in a character set such as ISO 8859-1.
func isBinary(content string) bool {
	return !utf8.ValidString(content) && strings.ContainsFunc(content, func(r rune) bool { return r < ' ' && !unicode.IsSpace(r) })
}

// withoutCutCharacter removes an incomplete UTF-8 sequence from the end of a truncated content.
func withoutCutCharacter(content string) string {
	for i := max(0, len(content)-utf8.UTFMax); i < len(content); i++ {
		if !utf8.FullRuneInString(content[i:]) {
			return content[:i]
		}
	}
	return content
}

// The response fields that need other treatment than single-line text.
var (
	idFields   = map[protoreflect.Name]bool{"message_id": true, "unfinished": true}
	lineFields = map[protoreflect.FullName]bool{"understudy.control.v1.PluginStatus.last_error": true} // with what the plugin wrote last
)

// forPeople returns a response with its control characters escaped, and its message ids in the form that commands accept.
func forPeople[T proto.Message](answer T) T {
	answer = proto.CloneOf(answer)
	showText(answer.ProtoReflect())
	return answer
}

func showText(m protoreflect.Message) {
	m.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		switch {
		case field.IsMap():
			showMap(field, value.Map())
		case field.IsList():
			list := value.List()
			for i := range list.Len() {
				if v, changed := shownValue(field, list.Get(i)); changed {
					list.Set(i, v)
				}
			}
		default:
			if v, changed := shownValue(field, value); changed {
				m.Set(field, v)
			}
		}
		return true
	})
}

func showMap(field protoreflect.FieldDescriptor, m protoreflect.Map) {
	var shown [][2]protoreflect.Value
	m.Range(func(key protoreflect.MapKey, value protoreflect.Value) bool {
		v, _ := shownValue(field.MapValue(), value)
		k, _ := shownValue(field.MapKey(), key.Value())
		m.Clear(key)
		shown = append(shown, [2]protoreflect.Value{k, v})
		return true
	})
	for _, entry := range shown {
		m.Set(entry[0].MapKey(), entry[1])
	}
}

// shownValue returns the value to show, and whether the caller must set it. A nested protobuf message is changed in place instead.
func shownValue(field protoreflect.FieldDescriptor, value protoreflect.Value) (protoreflect.Value, bool) {
	switch {
	case field.Message() != nil:
		showText(value.Message())
	case field.Kind() != protoreflect.StringKind:
	case idFields[field.Name()]:
		return protoreflect.ValueOfString(shownID(value.String())), true
	case lineFields[field.FullName()]:
		return protoreflect.ValueOfString(visible(value.String(), "\n")), true
	default:
		if shown := visible(value.String(), ""); shown != value.String() {
			return protoreflect.ValueOfString(shown), true
		}
	}
	return value, false
}

// shownID returns an id as one word that can be pasted into a shell.
func shownID(id string) string {
	if id == "" {
		return ""
	}
	return control.ShellWord(safeID(id))
}

// safeID escapes an id that would break a line, control a terminal, lose a space, end a quotation or be parsed as a flag.
func safeID(id string) string {
	unsafe := func(r rune) bool { return !unicode.IsPrint(r) || r == '\'' }
	if strings.ContainsFunc(id, unsafe) || !utf8.ValidString(id) || id != strings.TrimSpace(id) || strings.HasPrefix(id, "-") || ports.IsEscapedID(id) {
		return ports.EscapeID(id)
	}
	return id
}
