package ports

import (
	"net/url"
	"strings"
)

// escapedID begins the ids of messages that are written in another form than their own.
const escapedID = "escaped:"

// EscapeID writes an id with letters, digits and a few signs alone, for places that cannot hold every byte: headers and command lines.
func EscapeID(id string) string {
	return escapedID + strings.ReplaceAll(url.QueryEscape(id), "+", "%20")
}

// IsEscapedID reports whether an id looks like a result of EscapeID. An id that looks so by chance has to be escaped, too.
func IsEscapedID(text string) bool { return strings.HasPrefix(text, escapedID) }

// UnescapeID returns the id that EscapeID has written, and any other text as it is.
func UnescapeID(text string) string {
	if escaped, is := strings.CutPrefix(text, escapedID); is {
		if id, err := url.QueryUnescape(escaped); err == nil {
			return id
		}
	}
	return text
}
