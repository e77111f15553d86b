package hl7

import (
	"regexp"
	"strings"
)

var (
	// quotation matches a value as the errors of mappings and drivers quote it. A quotation that has been cut off reaches to the end.
	// PostgreSQL does not escape the quotes inside a value, as in "Robert "Bob" Doe".
	quotation = regexp.MustCompile(`(?s)"(?:"[\pL\d][^"]*")?(?: "[\pL\d][^"]*"|[^"\\]|\\.)*"?|\B'.*?'\B|\(-?\d[\d.e+-]*\)`)
	// constraint matches the name of a constraint in an error of PostgreSQL, which is no value.
	constraint = regexp.MustCompile(`violates [a-z -]*constraint "(\w+)"`)
	// bareNumber has the words before a number that an error is about, the number, and its end. A shorter integer is a status or a count.
	bareNumber = regexp.MustCompile(`(^|: |got |number |become )(-?(?:\d{4,}|\d+\.\d+))([ ;,]|$)`)
	// urlWithPath has the server and the rest.
	urlWithPath = regexp.MustCompile(`(https?://[^\s/?"]+[/?])([^\s"]*[^\s":,;])`)
)

// HideValues returns the text of an error without the values that it quotes, the numbers that it is about and the paths of its URLs, which
// may be a patient's data. It keeps those that isPublic accepts.
func HideValues(text string, isPublic func(value string) bool) string {
	const hidden = "***"
	violated := constraint.FindStringSubmatch(text)
	text = quotation.ReplaceAllStringFunc(text, func(quoted string) string {
		opening, closing := quoted[:1], strings.Replace(quoted[:1], "(", ")", 1)
		value := strings.TrimSuffix(quoted[1:], closing)
		if isPublic(value) || violated != nil && value == violated[1] {
			return quoted
		}
		return opening + hidden + closing
	})
	text = bareNumber.ReplaceAllStringFunc(text, func(phrase string) string {
		parts := bareNumber.FindStringSubmatch(phrase)
		if isPublic(parts[2]) {
			return phrase
		}
		return parts[1] + hidden + parts[3]
	})
	return urlWithPath.ReplaceAllStringFunc(text, func(url string) string {
		parts := urlWithPath.FindStringSubmatch(url)
		if isPublic(parts[2]) {
			return url
		}
		return parts[1] + hidden
	})
}
