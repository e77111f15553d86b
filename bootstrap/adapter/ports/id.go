package ports

import (
	"net/url"
	"strings"
)

// escapedID is the prefix of an escaped message id.
const escapedID = "escaped:"

// EscapeID percent-encodes an id, for places that cannot hold arbitrary bytes, such as headers and command lines.
func EscapeID(id string) string {
	return escapedID + strings.ReplaceAll(url.QueryEscape(id), "+", "%20")
}

// IsEscapedID reports whether text has the prefix of an escaped id. An id that happens to have that prefix must be escaped too.
func IsEscapedID(text string) bool { return strings.HasPrefix(text, escapedID) }

// UnescapeID reverses EscapeID. It returns any other text unchanged.
func UnescapeID(text string) string {
	if escaped, is := strings.CutPrefix(text, escapedID); is {
		if id, err := url.QueryUnescape(escaped); err == nil {
			return id
		}
	}
	return text
}
