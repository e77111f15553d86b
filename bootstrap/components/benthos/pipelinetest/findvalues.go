package pipelinetest

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	adapterfile "github.com/understudy-ha/understudy/bootstrap/adapter/spec"
	"github.com/understudy-ha/understudy/internal/redact"
)

const (
	// minDistinctive is the length from which a credential, or a text with a digit, is not part of another word by chance.
	minDistinctive = 4
	// minDistinctiveWord is that length for any text. A shorter word, such as prod, is part of too many others.
	minDistinctiveWord = 6
)

var (
	// ordinaryValue matches a value that a message may have by chance: a short text, a word or a number.
	ordinaryValue = regexp.MustCompile(`^(?s:.{0,5}|\pL+|[-+]?[\d.]+)$`)
	// commonValue matches what most samples have: a word of JSON, or a number with up to three significant digits.
	commonValue = regexp.MustCompile(`^(?:true|false|null|[-+]?(?:\d{0,3}0*|\d?\.\d\d?))$`)
)

func isSwitch(value string) bool { return slices.Contains([]string{"true", "false", "0", "1"}, value) }

func isCredential(name, value string) bool { return len(redact.InVariable(name, value)) > 0 }

// isChance reports whether a message may have the value of a variable that has nothing to do with it.
func isChance(name, value string) bool {
	return ordinaryValue.MatchString(value) && !isCredential(name, value)
}

// isDistinctive reports whether a value is recognizable inside a longer word or number, and when it is encoded.
func isDistinctive(name, value string) bool {
	if len(value) < minDistinctive || commonValue.MatchString(value) {
		return false
	}
	return len(value) >= minDistinctiveWord || strings.ContainsFunc(value, unicode.IsDigit) || isCredential(name, value)
}

// standsAt reports whether a text has the value of a variable at an offset.
func standsAt(text string, at int, name, value string) bool {
	if value == "" || !strings.HasPrefix(text[at:], value) {
		return false
	}
	before, _ := utf8.DecodeLastRuneInString(text[:at])
	first, _ := utf8.DecodeRuneInString(value)
	last, _ := utf8.DecodeLastRuneInString(value)
	after, _ := utf8.DecodeRuneInString(text[at+len(value):])
	isPart := continues(before, first) || continues(last, after)
	return !isPart || isDistinctive(name, value)
}

func continues(a, b rune) bool {
	return unicode.IsLetter(a) && unicode.IsLetter(b) || unicode.IsDigit(a) && unicode.IsDigit(b)
}

// standsIn reports whether one of some texts has the value of a variable.
func standsIn(texts []string, name, value string) bool {
	return slices.ContainsFunc(texts, func(text string) bool {
		for at := range len(text) {
			if standsAt(text, at, name, value) {
				return true
			}
		}
		return false
	})
}

// findAnyForm returns a function that reports whether a text has a value, also escaped, or in base64 or hexadecimal.
func findAnyForm(value string) func(text string) bool {
	var forms redact.Secrets
	forms.Add(value)
	return func(text string) bool { return strings.Contains(text, value) || forms.HideDeeply(text) != text }
}

// replaceValues returns a function that replaces the values of some variables wherever they stand in a text, the longest first.
func replaceValues(values adapterfile.Variables, replacement func(name string) string) func(string) string {
	names := slices.SortedFunc(maps.Keys(values), func(a, b string) int { return cmp.Or(len(values[b])-len(values[a]), cmp.Compare(a, b)) })
	return func(text string) string {
		var replaced strings.Builder
		for at := 0; at < len(text); {
			if i := slices.IndexFunc(names, func(name string) bool { return standsAt(text, at, name, values[name]) }); i >= 0 {
				replaced.WriteString(replacement(names[i]))
				at += len(values[names[i]])
			} else {
				replaced.WriteByte(text[at])
				at++
			}
		}
		return replaced.String()
	}
}
