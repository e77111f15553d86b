package timeline

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/understudy-ha/understudy/internal/logid"
	historyv1 "github.com/understudy-ha/understudy/proto/gen/understudy/history/v1"
)

// The values of SearchHistoryRequest.Match. The default is MatchExact, because commands and scripts change what they find.
const (
	MatchWords     = "words"
	MatchSubstring = "substring"
	MatchExact     = "exact"
)

// Pattern is the text of a search.
type Pattern struct {
	text, lower, match string
	withKeys           bool
}

// PatternOf returns the Pattern of a request.
func PatternOf(q *historyv1.SearchHistoryRequest) Pattern {
	return Pattern{text: q.Text, lower: strings.ToLower(q.Text), match: cmp.Or(q.Match, MatchExact), withKeys: !q.WithoutKeys}
}

// Finds reports whether the pattern matches the id, the file name or a business key of a message.
func (p Pattern) Finds(id, file string, keys []*historyv1.Key) bool {
	return p.matchesID(id) || logid.IsDigestOf(p.text, id) || p.matches(file) || p.FindsKey(keys)
}

// FindsKey reports whether the pattern matches a business key.
func (p Pattern) FindsKey(keys []*historyv1.Key) bool { return len(p.values(keys)) > 0 }

// Value returns the value of a business key that the pattern stands for; "" if there is none, or several.
func (p Pattern) Value(keys []*historyv1.Key) string {
	if values := p.values(keys); len(values) == 1 {
		return values[0]
	}
	return ""
}

// values returns the distinct values of business keys that match. If one equals the text, it returns only that.
func (p Pattern) values(keys []*historyv1.Key) (values []string) {
	if !p.withKeys || p.text == "" {
		return nil
	}
	if HasKey(keys, "", p.text) {
		return []string{p.text}
	}
	for _, key := range keys {
		for _, value := range key.Values {
			if p.matches(value) {
				values = append(values, value)
			}
		}
	}
	slices.Sort(values)
	return slices.Compact(values)
}

func (p Pattern) matches(name string) bool {
	switch p.match {
	case MatchExact:
		return name == p.text
	case MatchSubstring:
		return Contains(name, p.lower)
	}
	name = strings.ToLower(name)
	return hasWords(name, p.lower) && hasWords(withoutRandom(name, p.lower), p.lower) // the first test is the cheap one
}

// matchesID finds words only at the end of an id, because the ids of all parts and records of a message begin alike.
func (p Pattern) matchesID(id string) bool {
	if p.match == MatchExact || p.match == MatchSubstring {
		return p.matches(id)
	}
	before, isEnd := strings.CutSuffix(strings.ToLower(id), p.lower)
	return isEnd && isBoundary(before, p.lower) && p.matches(id)
}

// hasWords reports whether a text occurs in a name without splitting a word or a number. Leading zeros do not count.
func hasWords(name, text string) bool {
	for at := 0; at < len(name); at++ {
		i := strings.Index(name[at:], text)
		if i < 0 {
			break
		}
		at += i
		before, after := name[:at], name[at+len(text):]
		begins := isBoundary(before, text) || isBoundary(strings.TrimRight(before, "0"), text)
		if begins && isBoundary(text, after) {
			return true
		}
	}
	return false
}

// Words returns the words and the numbers of a text, without leading zeros. A name that a text matches by words has all of them.
func Words(text string) (words []string) {
	start := 0
	for at, r := range text {
		if isBoundary(text[:at], text[at:]) {
			start = at
		}
		if !unicode.IsLetter(r) && !unicode.IsDigit(r) {
			continue
		}
		if end := at + utf8.RuneLen(r); isBoundary(text[:end], text[end:]) {
			words = append(words, strings.TrimLeft(text[start:end], "0"))
		}
	}
	return words
}

// isBoundary reports whether no word and no number continues from one text into the next.
func isBoundary(left, right string) bool {
	a, _ := utf8.DecodeLastRuneInString(left)
	b, _ := utf8.DecodeRuneInString(right)
	inWord := unicode.IsLetter(a) && unicode.IsLetter(b)
	inNumber := unicode.IsDigit(a) && unicode.IsDigit(b)
	return !inWord && !inNumber
}

// random matches UUIDs and hashes. Among thousands of them, some contain any text that is shorter than minInRandom by chance.
var random = regexp.MustCompile(`[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-f]{32,}`)

const minInRandom = 8

// withoutRandom removes from a field what could contain a text by chance.
func withoutRandom(field, text string) string {
	if len(text) >= minInRandom {
		return field
	}
	return random.ReplaceAllLiteralString(field, "\x00")
}

// Contains looks for a lower-case text, and ignores the case of the field. It does not find a short text, such as an order number, inside
// a UUID or a hash.
func Contains(field, text string) bool {
	field = strings.ToLower(field)
	return strings.Contains(field, text) && strings.Contains(withoutRandom(field, text), text)
}
