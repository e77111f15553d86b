package hl7

import (
	"regexp"
	"strings"
)

var (
	// quotation matches a value as the errors of mappings and drivers quote it. A quotation that has been cut off reaches to the end.
	quotation = regexp.MustCompile(`(?s)"(?:[^"\\]|\\.)*"?|\B'.*?'\B|\(-?\d[\d.e+-]*\)`)
	// urlWithPath has the server and the rest.
	urlWithPath = regexp.MustCompile(`(https?://[^\s/?"]+[/?])([^\s"]*[^\s":,;])`)
)

// HideValues returns the text of an error without the values that it quotes and the paths of its URLs, which may be a patient's data. It
// keeps those that isPublic accepts.
func HideValues(text string, isPublic func(value string) bool) string {
	const hidden = "***"
	text = quotation.ReplaceAllStringFunc(text, func(quoted string) string {
		opening, closing := quoted[:1], strings.Replace(quoted[:1], "(", ")", 1)
		if isPublic(strings.TrimSuffix(quoted[1:], closing)) {
			return quoted
		}
		return opening + hidden + closing
	})
	return urlWithPath.ReplaceAllStringFunc(text, func(url string) string {
		parts := urlWithPath.FindStringSubmatch(url)
		if isPublic(parts[2]) {
			return url
		}
		return parts[1] + hidden
	})
}
