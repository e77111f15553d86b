package component

import (
	"crypto/sha256"
	"encoding/hex"
	"net/url"
	"strings"
	"unicode/utf8"
)

// The metadata in which the node repeats Message.ID, Term and PossibleDuplicate for the templates and expressions of a producer. A producer
// that forwards metadata should leave these out.
const (
	MetaMessageID         = "message-id"
	MetaTerm              = "term"
	MetaPossibleDuplicate = "possible-duplicate"
)

// maxID is the length in bytes up to which ShortID keeps an id.
const maxID = 256

// ShortID returns an id from a source in a form that every store accepts: an id that is long or not UTF-8 is replaced by its SHA-256.
func ShortID(id string) string {
	if len(id) <= maxID && utf8.ValidString(id) {
		return id
	}
	sum := sha256.Sum256([]byte(id))
	return hex.EncodeToString(sum[:])
}

// escapedID begins an id that HeaderID has encoded.
const escapedID = "escaped:"

// HeaderID returns an id or a key as the value of a header. Headers lose spaces at their ends and cannot hold control characters, and
// those of HTTP hold only ASCII. An id that would change, or that begins like an encoded one, is percent-encoded, so that different ids
// stay different.
func HeaderID(id string, onlyASCII bool) string {
	changes := id != strings.TrimSpace(id) || strings.HasPrefix(id, escapedID)
	for i := range len(id) {
		c := id[i]
		changes = changes || c < ' ' || c == 0x7f || onlyASCII && c > 0x7f
	}
	if !changes {
		return id
	}
	return escapedID + strings.ReplaceAll(url.QueryEscape(id), "+", "%20")
}
